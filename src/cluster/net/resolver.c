/*
 * resolver.c
 *	  Resolves host names in a child process, so that the parent does not block.
 *
 * getaddrinfo() can wait half a minute for an unresponsive name server, and cannot be interrupted.
 * Threads are not safe in a backend, so we fork a process, as cancel.c does.  The child calls only
 * getaddrinfo() and write(), with all signals blocked, and touches no server state: no shared
 * memory and no exit callbacks.  The parent kills the child, and so does the kernel if the parent
 * dies.
 */
#include "postgres.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/net/resolver.h"

static void
answer_all(char **names, int n, int fd)
{
	int			i;

	for (i = 0; i < n; i++)
	{
		RaAnswer	answer = {.number = i};

		answer.rc = ra_find_addresses(names[i], answer.addresses, sizeof(answer.addresses));
		if (write(fd, &answer, sizeof(answer)) != sizeof(answer))
			break;
	}
}

bool
ra_resolver_start(RaResolver *resolver, char **names, int n)
{
	pid_t		parent = getpid();
	int			fds[2];
	sigset_t	all;
	sigset_t	before;
	int			error;

	/* pipe writes of up to 4096 bytes are atomic, so the parent never reads a partial answer */
	StaticAssertStmt(sizeof(RaAnswer) <= 4096, "an answer must fit into a pipe at once");

	resolver->pid = 0;
	if (pipe(fds) != 0)
		return false;
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	resolver->pid = fork();
	error = errno;
	if (resolver->pid == 0)
	{
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() == parent)
			answer_all(names, n, fds[1]);
		_exit(0);
	}
	sigprocmask(SIG_SETMASK, &before, NULL);

	close(fds[1]);
	resolver->fd = fds[0];
	if (resolver->pid > 0 && fcntl(resolver->fd, F_SETFL, O_NONBLOCK) == 0)
		return true;
	if (resolver->pid > 0)
		ra_resolver_end(resolver);
	else
		close(resolver->fd);
	resolver->pid = 0;
	errno = error;
	return false;
}

int
ra_resolver_next(RaResolver *resolver, RaAnswer *answer)
{
	ssize_t		got;

	do
	{
		got = read(resolver->fd, answer, sizeof(RaAnswer));
	} while (got < 0 && errno == EINTR);
	if (got == sizeof(RaAnswer))
		return 1;
	return got < 0 && errno == EAGAIN ? 0 : -1;
}

void
ra_resolver_end(RaResolver *resolver)
{
	int			rc;

	if (resolver->pid == 0)
		return;
	close(resolver->fd);
	kill(resolver->pid, SIGKILL);
	do
	{
		rc = waitpid(resolver->pid, NULL, 0);
	} while (rc < 0 && errno == EINTR);
	resolver->pid = 0;
}
