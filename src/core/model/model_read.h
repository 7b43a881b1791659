/*
 * model_read.h
 *	  Helpers shared by the readers of model files.
 *
 * A function that returns false or NULL has recorded an error in the RaModelFile.  A value argument
 * may be NULL, meaning that the file lacks it, except for ra_read_string().
 */
#ifndef RA_CORE_MODEL_READ_H
#define RA_CORE_MODEL_READ_H

#include "core/model/json.h"
#include "core/model/model.h"

/* Limit on a regression's parameters and inputs, so that no sum of their products overflows */
#define RA_LOGISTIC_MAX 1e150

#define RA_HINT_CLASSES		"Train a model that says yes or no."

/* Limits on the categories of all inputs, and on the codes in the sets of all splits */
#define RA_MAX_CATEGORIES	1000000
#define RA_MAX_CODES		16000000

/* The optional parts of a compiled model.  Offsets count from the start of the model. */
#define PART_OF(model, type, offset) ((type *) ((uintptr_t) (model) + (offset)))

typedef struct RaCategory
{
	double		number;			/* the category's value, unless that is text */
	size_t		text;			/* offset of the category's null-terminated text */
	uint32_t	code;
} RaCategory;

/* How one input is encoded; RaCompiledModel.encodings is the offset of an array with one per input */
typedef struct RaEncoding
{
	RaInputKind kind;
	uint32_t	ncategories;	/* number of categories; 0 if the trees get the input as it is */
	size_t		categories;		/* offset of RaCategory[], sorted by value */
} RaEncoding;

typedef struct RaCalibration
{
	bool		of_margin;		/* true if the calibration's argument is the margin, not the probability */
	uint32_t	npoints;		/* number of (x, y) points; 0 for a sigmoid */
	double		numbers[];		/* a and b of a sigmoid; or all x, then all y */
} RaCalibration;

/* The categories of one input as a reader has found them, in the order of their codes */
typedef struct RaCategoryList
{
	RaInputKind kind;
	uint32_t	n;
	double	   *numbers;		/* the categories, if "kind" is RA_INPUT_NUMBER */
	char	  **texts;			/* the categories, if "kind" is RA_INPUT_TEXT */
} RaCategoryList;

typedef struct RaModelReader
{
	RaAllocate	allocate;
	RaModelFile *file;
	const char *options;		/* JSON object from the line of options, or NULL */
	size_t	   *ncodes;			/* running count of the category codes in all sets read */
} RaModelReader;

extern bool ra_read_xgboost(const RaModelReader *r, const char *learner, const char *version);
extern bool ra_read_lightgbm_text(const RaModelReader *r, const char *text);
extern bool ra_read_lightgbm_json(const RaModelReader *r, const char *root);
extern bool ra_read_logistic(const RaModelReader *r, const char *root);
extern bool ra_read_trees(const RaModelReader *r, const char *root);

/* Add a calibration to the file's model */
extern bool ra_read_calibration(const RaModelReader *r, const char *object);

/* Apply a calibration */
extern double ra_calibrate(const RaCalibration *calibration, double x);

/* Return the code of a category that is a number, or NaN */
extern double ra_code_of_number(const RaCompiledModel *model, const RaEncoding *encoding, double x);

/* Allocate a set with room for n codes */
extern RaCodeSet *ra_read_set(const RaModelReader *r, size_t n);

/* Read a JSON array of either strings, or numbers and booleans */
extern bool ra_read_category_list(const RaModelReader *r, const char *name, const char *array,
								  RaCategoryList *list);

/* Add one list of categories for each input, or none (NULL), to the file's compiled trees */
extern bool ra_read_encodings(const RaModelReader *r, const RaCategoryList *lists);

/*
 * Add LightGBM's pandas_categorical (may be NULL) to the file's model.  "infos" is the value of
 * feature_infos, in JSON or in the text format.
 */
extern bool ra_read_pandas(const RaModelReader *r, const char *lists, const char *infos, bool json);

/* Record an error, unless one is recorded already.  Always returns false. */
extern bool ra_read_refuse(const RaModelReader *r, RaModelFault fault, const char *hint,
						   const char *format,...) __attribute__((format(printf, 4, 5)));

/* Report that the named item is missing or invalid */
extern bool ra_read_wrong(const RaModelReader *r, const char *name, const char *value);

/* Report an unsupported objective, booster or link function */
extern bool ra_read_other(const RaModelReader *r, const char *name, const char *value,
						  const char *hint);

/* Check that n does not exceed the limit */
extern bool ra_read_limit(const RaModelReader *r, const char *what, size_t n, size_t most);

extern void *ra_read_allocate(const RaModelReader *r, size_t size);

/* Read a number and advance *at past it.  An integer may also be written as true or false. */
extern bool ra_read_double(const RaModelReader *r, const char *name, const char **at, double *x);
extern bool ra_read_float(const RaModelReader *r, const char *name, const char **at, float *x);
extern bool ra_read_integer(const RaModelReader *r, const char *name, const char **at, int32_t *x);

/* Read a non-negative integer, which may be quoted */
extern bool ra_read_count(const RaModelReader *r, const char *name, const char *value,
						  uint32_t *count);

/* Read an array of exactly n numbers of magnitude up to RA_LOGISTIC_MAX */
extern bool ra_read_numbers(const RaModelReader *r, const char *name, const char *array, size_t n,
							double *numbers);

/* Return a copy of the rest of a line, which must be one JSON value */
extern const char *ra_read_json_line(const RaModelReader *r, const char *line);

/* Decode a JSON string; and read an array of n strings as the model's input names */
extern char *ra_read_string(const RaModelReader *r, const char *name, const char *value);
extern bool ra_read_names(const RaModelReader *r, const char *name, const char *array, size_t n);

/* Allocate the trees of a forest, and the nodes of one tree */
extern bool ra_read_forest(const RaModelReader *r, size_t ntrees, RaForest *forest);
extern bool ra_read_tree(const RaModelReader *r, size_t nnodes, RaTree *tree);

/* Create the file's model, either with an empty body of this size or by compiling a forest */
extern bool ra_read_begin_model(const RaModelReader *r, RaModelFormat format, uint32_t ninputs,
								size_t size);
extern bool ra_read_compile(const RaModelReader *r, RaModelFormat format, const RaForest *forest);

/* Move the file's model to a block with this many more zeroed bytes; return their offset, or 0 */
extern size_t ra_read_extend(const RaModelReader *r, size_t size);

#endif							/* RA_CORE_MODEL_READ_H */
