/*
 * shared.h
 *	  Shares one compiled copy of each model among all server processes.
 */
#ifndef RA_MODEL_SHARED_H
#define RA_MODEL_SHARED_H

#include "postgres.h"

#include "base/shmem_area.h"
#include "core/model/model.h"

extern const RaShmemArea ra_model_shmem;

/*
 * Return the compiled model whose file has this SHA-256 digest.  It stays valid until cxt is reset
 * or deleted.  If the model has to be compiled, content() is called to get the file's text.
 */
extern const RaCompiledModel *ra_model_use(const char *digest, MemoryContext cxt,
										   char *(*content) (void *arg), void *arg);

#endif							/* RA_MODEL_SHARED_H */
