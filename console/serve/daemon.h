/*
 * daemon.h
 *	  Starts libmicrohttpd.  The functions are called in the order in which they are declared.
 */
#ifndef RA_CONSOLE_DAEMON_H
#define RA_CONSOLE_DAEMON_H

#include <signal.h>
#include <stdbool.h>

#include <microhttpd.h>

/* Must remain valid while the server runs */
typedef struct DaemonSetup
{
	MHD_AccessHandlerCallback handle;
	MHD_RequestCompletedCallback complete;
	int			max_connections;
	bool		keeps_escapes;	/* path and query reach the handler percent-encoded */
} DaemonSetup;

extern void daemon_read_certificate(void);
extern int	daemon_listen(sigset_t *stop_signals);
extern struct MHD_Daemon *daemon_start(const DaemonSetup *setup);
extern void daemon_announce(void);

#endif							/* RA_CONSOLE_DAEMON_H */
