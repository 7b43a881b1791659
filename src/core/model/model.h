/*
 * model.h
 *	  Reading externally trained models from their files, and computing probabilities with them.
 *
 * A compiled model is one position-independent block of memory.  It is never stored, so its layout
 * may change with any version.
 */
#ifndef RA_CORE_MODEL_H
#define RA_CORE_MODEL_H

#include "core/model/trees.h"

#define RA_MODEL_MAX_BYTES ((size_t) 64 << 20)	/* maximum file size */
#define RA_MODEL_MAX_INPUTS RA_TREES_MAX_INPUTS
#define RA_MODEL_BATCH RA_TREES_BATCH
#define RA_MODEL_OPTIONS "risk_alert "

#define RA_HINT_CONVERT "Load it with the command \"risk-alert-model load\", which converts it."

typedef enum RaModelFormat
{
	RA_MODEL_XGBOOST, RA_MODEL_LIGHTGBM, RA_MODEL_LOGISTIC, RA_MODEL_TREES
} RaModelFormat;

/* How the margin becomes a probability, before calibration */
typedef enum RaLink
{
	RA_LINK_LOGISTIC, RA_LINK_IDENTITY, RA_LINK_ISOLATION
} RaLink;

/* What an input takes */
typedef enum RaInputKind
{
	RA_INPUT_NUMBER,			/* a number, or a category that is a number */
	RA_INPUT_TEXT,				/* a category, which ra_model_code() turns into a number */
	RA_INPUT_IGNORED			/* any value: no tree uses the input, and its type is not known */
} RaInputKind;

typedef struct RaCompiledModel
{
	size_t		size;			/* size in bytes of the whole model, including this struct */
	RaModelFormat format;
	uint32_t	ninputs;
	uint32_t	ntrees;
	double		slope;			/* factor that turns the margin into log-odds */
	RaLink		link;
	bool		float_inputs;	/* in format "trees", true if the inputs are rounded to 32 bits */

	/* byte offsets of optional parts from the start of this struct, or 0; see model_read.h */
	size_t		encodings;
	size_t		calibration;

	double		body[];			/* RaTrees; or coefficients, imputed values and intercept */
} RaCompiledModel;

typedef enum RaModelFault
{
	RA_MODEL_OK,
	RA_MODEL_DAMAGED,
	RA_MODEL_UNSUPPORTED,		/* the model could not be scored exactly as its library scores it */
	RA_MODEL_TOO_LARGE,
	RA_MODEL_NO_MEMORY
} RaModelFault;

/* The result of reading a model file */
typedef struct RaModelFile
{
	RaCompiledModel *model;
	char	  **names;			/* input names, or NULL if the file has none */
	uint32_t	best_rounds;	/* rounds up to the best iteration, if the model has more rounds
								 * than that; else 0 */
	int			coded_input;	/* first input, from 1, that is split by categories whose values
								 * the file lacks; or 0 */
	int			guessed_input;	/* first input, from 1, for which the file leaves open which
								 * categories it has, if any; or 0 */
	int			python_input;	/* first input, from 1, with a category that Python's str() seems
								 * to have made of a value that was not text; or 0 */
	const char *python_category;	/* the category found for python_input */

	RaModelFault fault;			/* first error found */
	char		detail[200];	/* error detail: complete sentences, in ASCII */
	const char *hint;			/* error hint, or NULL */
} RaModelFile;

/*
 * Read a model file in any supported format.  The text is null-terminated UTF-8.  Time and memory
 * are proportional to its length, whatever counts the file claims.
 *
 * The file may be preceded by one line of options: RA_MODEL_OPTIONS and a JSON object with any of
 *
 *	"calibration"	replaces that of the file
 *	"rounds"		use only the first rounds of an XGBoost model
 *	"categories"	true: apply LightGBM's pandas_categorical even if no split is categorical
 *
 * load_model() writes this line.  Files stored by version 0.2 lack it, and keep their results.
 */
extern bool ra_model_read(const char *text, RaAllocate allocate, RaModelFile *file);

/*
 * Convert UBJSON, as XGBoost writes it, to null-terminated JSON.  On failure, returns NULL and sets
 * the error fields of *file.
 */
extern char *ra_model_from_ubjson(const unsigned char *bytes, size_t len, RaAllocate allocate,
								  RaModelFile *file);

extern RaInputKind ra_model_input_kind(const RaCompiledModel *model, uint32_t input);

/* For RA_INPUT_TEXT: the code of a category in UTF-8, or NaN; and the reverse, or NULL */
extern double ra_model_code(const RaCompiledModel *model, uint32_t input, const char *category);
extern const char *ra_model_category(const RaCompiledModel *model, uint32_t input, double code);

/* Return the index of the first infinite or too large input, or -1.  NaN means a missing input. */
extern int	ra_model_bad_input(const RaCompiledModel *model, const double *inputs);

extern double ra_model_margin(const RaCompiledModel *model, const double *inputs);
extern double ra_model_probability(const RaCompiledModel *model, double margin);

/*
 * Compute the margins of up to RA_MODEL_BATCH rows, which are stored consecutively in "inputs".
 * "work" is scratch space of ra_model_work_size() bytes.
 */
extern size_t ra_model_work_size(const RaCompiledModel *model);
extern void ra_model_margins(const RaCompiledModel *model, const double *inputs, uint32_t n,
							 double *margins, void *work);

/* Compute each input's contribution to the margin */
extern void ra_model_explain(const RaCompiledModel *model, const double *inputs,
							 double *contributions);

#endif							/* RA_CORE_MODEL_H */
