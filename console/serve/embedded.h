/*
 * embedded.h
 *	  The files that are built into the program.  The script "embed" generates their tables.
 */
#ifndef RA_CONSOLE_EMBEDDED_H
#define RA_CONSOLE_EMBEDDED_H

#include <stddef.h>

typedef struct EmbeddedFile
{
	const char *path;			/* begins with a slash; NULL ends a table */
	const char *data;			/* followed by a zero byte */
	size_t		size;
	const char *gzip;			/* compressed copy, or NULL */
	size_t		gzip_size;
} EmbeddedFile;

extern const EmbeddedFile embedded_routes[];
extern const EmbeddedFile embedded_api_routes[];
extern const EmbeddedFile embedded_pages[];

/* Define an array with the contents of a file.  The assembler does that much faster than the compiler. */
#define EMBED(symbol, file) \
	__asm__(".pushsection .rodata\n.globl " #symbol "\n.hidden " #symbol "\n" #symbol ":\n" \
			".incbin \"" file "\"\n.byte 0\n.popsection"); \
	extern const char symbol[] __attribute__((visibility("hidden")))

#endif							/* RA_CONSOLE_EMBEDDED_H */
