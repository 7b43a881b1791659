/*
 * serve.c
 *	  The command "serve".
 */
#include <stdio.h>

#include "commands.h"

int
serve_main(int argc, char **argv)
{
	fputs("risk-alert-console: \"serve\" is not implemented yet\n", stderr);
	return 1;
}
