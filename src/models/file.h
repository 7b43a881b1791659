/*
 * file.h
 *	  Decodes and compiles model files.
 */
#ifndef RA_MODEL_FILE_H
#define RA_MODEL_FILE_H

#include "postgres.h"

#include "core/model/model.h"

/* Compile a model file's text in the current memory context; raise an ERROR if it is unusable */
extern void ra_model_compile(const char *content, RaModelFile *file);

/* Raise an ERROR unless an input, counted from 0, takes text or a number, as "is_text" says */
extern void ra_model_check_type(const RaCompiledModel *model, int input, bool is_text,
								const char *shown);

/* Return the number that stands for a category in the server's encoding; NaN if it is unknown */
extern double ra_model_encode(const RaCompiledModel *model, int input, const char *category);

#endif							/* RA_MODEL_FILE_H */
