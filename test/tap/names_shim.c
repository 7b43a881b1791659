/*
 * names_shim.c
 *	  A name server for the programs it is preloaded into (LD_PRELOAD).
 *
 * The file that NAMES_FILE names has a line for each host name, with what is known of it: addresses,
 * separated by commas; "unknown"; or "silent", and then nobody answers until the line says something else.
 * Or "port=N": the C library asks the name server at that port of 127.0.0.1, and no other one.
 * The file is read for each question.  Other names are the system's.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <nss.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int (*Getaddrinfo) (const char *, const char *, const struct addrinfo *, struct addrinfo **);

/* What the file says of the name; false: nothing */
static int
look(const char *name, char *answer)
{
	const char *path = getenv("NAMES_FILE");
	FILE	   *file = path && name ? fopen(path, "re") : NULL;
	char		known[256];
	int			found = 0;

	if (file == NULL)
		return 0;
	while (!found && fscanf(file, "%255s %1023s", known, answer) == 2)
		found = strcmp(known, name) == 0;
	fclose(file);
	return found;
}

/* For this thread; false: that could not be arranged */
static int
use_server(int port)
{
	if (res_init() != 0 || __nss_configure_lookup("hosts", "files dns") != 0)
		return 0;
	_res.options = (_res.options | RES_NORELOAD) & ~(RES_DNSRCH | RES_DEFNAMES);
	_res.retrans = RES_MAXRETRANS;
	_res.nscount = 1;
	_res.nsaddr_list[0].sin_family = AF_INET;
	_res.nsaddr_list[0].sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	_res.nsaddr_list[0].sin_port = htons(port);
	return 1;
}

int
getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result)
{
	Getaddrinfo system = (Getaddrinfo) dlsym(RTLD_NEXT, "getaddrinfo");
	struct addrinfo numeric = hints ? *hints : (struct addrinfo) {0};
	struct addrinfo **end = result;
	char		answer[1024];
	char	   *rest;

	if (numeric.ai_flags & AI_NUMERICHOST || !look(name, answer))
		return system(name, service, hints, result);
	while (strcmp(answer, "silent") == 0)
	{
		usleep(10000);
		if (!look(name, answer))
			return EAI_AGAIN;
	}
	if (strcmp(answer, "unknown") == 0)
		return EAI_NONAME;
	if (strncmp(answer, "port=", 5) == 0)
		return use_server(atoi(answer + 5)) ? system(name, service, hints, result) : EAI_FAIL;

	*result = NULL;
	numeric.ai_flags = AI_NUMERICHOST;
	for (char *address = strtok_r(answer, ",", &rest); address; address = strtok_r(NULL, ",", &rest))
	{
		/* one of another family than was asked for is left out */
		if (system(address, service, &numeric, end) != 0)
			*end = NULL;
		while (*end)
			end = &(*end)->ai_next;
	}
	return *result ? 0 : EAI_NONAME;
}
