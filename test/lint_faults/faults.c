/* Each line that clang-tidy must find has "fault" behind it; it must find no other. */
#include "postgres.h"

#include "utils/memutils.h"

int64
milliseconds(int seconds)
{
	return seconds * 1000;		/* fault: the product is an int */
}

int
half(double amount)
{
	return amount / 2;			/* fault: loses the decimals */
}

void
clear(char *text)
{
	memset(text, sizeof(text), 0);	/* fault: the last two are swapped */
}

int
does_not_compile(void)
{
	return nowhere_declared;	/* fault */
}

/* What PostgreSQL's own functions and macros are like */
int
fine(const char *text)
{
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "fine", ALLOCSET_DEFAULT_SIZES);
	int			len = strlen(text);

	MemoryContextDelete(cxt);
	return len;
}

int			_Reserved;			/* fault: the name belongs to the C library */
