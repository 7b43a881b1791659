/*
 * old_files.h
 *	  Checks the structure of the files of version 0.5 and older, which have no checksum.
 *
 * Each function takes any bytes, and returns whether they are safe to use as that kind of file.
 */
#ifndef RA_OLD_FILES_H
#define RA_OLD_FILES_H

#include <stdbool.h>
#include <stddef.h>

extern bool ra_is_old_admission(const char *data, size_t len);
extern bool ra_is_old_generation(const char *data, size_t len);
extern bool ra_is_old_place(const char *data, size_t len);
extern bool ra_is_old_session(const char *data, size_t len);

/* is_text says whether a string is valid in the database's encoding */
typedef bool (*RaTextCheck) (const char *data, size_t len);
extern bool ra_is_old_refusal(const char *data, size_t len, RaTextCheck is_text);

#endif							/* RA_OLD_FILES_H */
