/*
 * commands.h
 *	  The sub-commands of risk-alert-console.  Each takes its own name as argv[0], and returns the
 *	  program's exit status.
 */
#ifndef RA_CONSOLE_COMMANDS_H
#define RA_CONSOLE_COMMANDS_H

extern int	serve_main(int argc, char **argv);
extern int	api_main(int argc, char **argv);
extern int	deliver_main(int argc, char **argv);
extern int	follow_main(int argc, char **argv);
extern int	sanctions_main(int argc, char **argv);

#endif							/* RA_CONSOLE_COMMANDS_H */
