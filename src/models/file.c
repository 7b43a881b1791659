/*
 * file.c
 *	  Decodes and compiles model files.
 *
 * The file's text is stored, not its compiled form, so a dump can be restored in any later version
 * and on any machine.
 */
#include "postgres.h"

#include "access/detoast.h"
#include "catalog/pg_type.h"
#include "fmgr.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/float.h"

#include "base/compat.h"
#include "models/file.h"

#define UTF8_MARK "\xEF\xBB\xBF"

PG_FUNCTION_INFO_V1(ra_model_text);
PG_FUNCTION_INFO_V1(ra_read_model);

static void report_fault(const RaModelFile *file);
static void *allocate(size_t size);
static void refuse_foreign_file(const unsigned char *bytes, int len);

void
ra_model_compile(const char *content, RaModelFile *file)
{
	if (!ra_model_read(pg_server_to_any(content, strlen(content), PG_UTF8), allocate, file))
		report_fault(file);
}

static void
report_fault(const RaModelFile *file)
{
	static const int codes[] = {
		[RA_MODEL_DAMAGED] = ERRCODE_INVALID_PARAMETER_VALUE,
		[RA_MODEL_UNSUPPORTED] = ERRCODE_FEATURE_NOT_SUPPORTED,
		[RA_MODEL_TOO_LARGE] = ERRCODE_PROGRAM_LIMIT_EXCEEDED,
		[RA_MODEL_NO_MEMORY] = ERRCODE_OUT_OF_MEMORY
	};

	ereport(ERROR,
			(errcode(codes[file->fault]),
			 errmsg(file->fault == RA_MODEL_UNSUPPORTED ? "this kind of model is not supported"
					: file->fault == RA_MODEL_DAMAGED ? "the model's file cannot be read"
					: "the model is too large"),
			 errdetail("%s", file->detail),
			 file->hint != NULL ? errhint("%s", file->hint) : 0));
}

void
ra_model_check_type(const RaCompiledModel *model, int input, bool is_text, const char *shown)
{
	RaInputKind kind = ra_model_input_kind(model, input);

	if (kind == RA_INPUT_NUMBER && is_text)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("input %d of the model must be a number or a boolean: %s", input + 1,
						shown),
				 errdetail("The model's file has no categories of text for this input."),
				 errhint("Convert the value to the number that the model was trained with.")));
	if (kind == RA_INPUT_TEXT && !is_text)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("input %d of the model must be text: %s", input + 1, shown),
				 errdetail("The model was trained with categories of text for this input."),
				 errhint("Cast the value to text, or check the order of the inputs.")));
}

double
ra_model_encode(const RaCompiledModel *model, int input, const char *category)
{
	if (ra_model_input_kind(model, input) != RA_INPUT_TEXT)
		return get_float8_nan();
	return ra_model_code(model, input, pg_server_to_any(category, strlen(category), PG_UTF8));
}

static void *
allocate(size_t size)
{
	return palloc_extended(size, MCXT_ALLOC_HUGE | MCXT_ALLOC_NO_OOM | MCXT_ALLOC_ZERO);
}

/*
 * risk_alert_internal._read_model(content text, OUT format text, OUT inputs int, OUT names text[],
 * OUT trees int, OUT best_rounds int, OUT coded_input int, OUT guessed_input int,
 * OUT python_input int, OUT python_category text)
 */
Datum
ra_read_model(PG_FUNCTION_ARGS)
{
	static const char *const formats[] = {"xgboost", "lightgbm", "logistic", "trees"};
	RaModelFile file;
	Datum	   *names;
	Datum		values[9];
	bool		nulls[9] = {false};
	TupleDesc	desc;
	int			n = 0;

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	ra_model_compile(text_to_cstring(PG_GETARG_TEXT_PP(0)), &file);
	names = palloc(file.model->ninputs * sizeof(Datum));
	for (; file.names != NULL && n < file.model->ninputs; n++)
		names[n] = CStringGetTextDatum(pg_any_to_server(file.names[n], strlen(file.names[n]),
														PG_UTF8));
	values[0] = CStringGetTextDatum(formats[file.model->format]);
	values[1] = Int32GetDatum(file.model->ninputs);
	values[2] = PointerGetDatum(construct_array(names, n, TEXTOID, -1, false, TYPALIGN_INT));
	values[3] = Int32GetDatum(file.model->ntrees);
	values[4] = Int32GetDatum(file.best_rounds);
	values[5] = Int32GetDatum(file.coded_input);
	values[6] = Int32GetDatum(file.guessed_input);
	values[7] = Int32GetDatum(file.python_input);
	values[8] = CStringGetTextDatum(file.python_input > 0 ? file.python_category : "");
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}

/*
 * risk_alert_internal._model_text(file bytea) returns text: from UTF-8, with or without a
 * byte-order mark, or from UBJSON
 */
Datum
ra_model_text(PG_FUNCTION_ARGS)
{
	Size		size = toast_raw_datum_size(PG_GETARG_DATUM(0)) - VARHDRSZ;
	int			len = (int) size;
	const unsigned char *bytes;
	char	   *utf8;

	if (size > RA_MODEL_MAX_BYTES)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("the model is too large"),
				 errdetail("It has %zu bytes. At most %zu are possible.", size, RA_MODEL_MAX_BYTES),
				 errhint("Train a smaller model.")));
	utf8 = text_to_cstring(PG_GETARG_BYTEA_PP(0));
	bytes = (const unsigned char *) utf8;
	refuse_foreign_file(bytes, len);
	if (len >= 2 && memcmp(bytes, "{L", 2) == 0)
	{
		RaModelFile file;

		utf8 = ra_model_from_ubjson(bytes, size, allocate, &file);
		if (utf8 == NULL)
			report_fault(&file);
		else
			len = (int) strlen(utf8);
	}
	if (!pg_verify_mbstr(PG_UTF8, utf8, len, true))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the model's file cannot be read"),
				 errdetail("It is no text in UTF-8. An editor may have saved it as UTF-16."),
				 errhint("Pass what save_model('model.json') of XGBoost or save_model('model.txt') "
						 "of LightGBM has written.")));
	while (strncmp(utf8, UTF8_MARK, strlen(UTF8_MARK)) == 0)
		utf8 += strlen(UTF8_MARK);
	PG_RETURN_TEXT_P(cstring_to_text(pg_any_to_server(utf8, strlen(utf8), PG_UTF8)));
}

/* Raise an error that names the kind of file, if its first bytes are those of a known other kind */
static void
refuse_foreign_file(const unsigned char *bytes, int len)
{
	const char *detail;
	const char *hint = RA_HINT_CONVERT;

	if (len < 3)
		return;
	if (len >= 4 && memcmp(bytes, "CBM1", 4) == 0)
		detail = "It is a CatBoost model.";
	else if (bytes[0] == 0x80)
		detail = "It is a pickle or joblib file, which only Python reads.";
	else if (bytes[0] == 0x08 && bytes[1] > 0 && bytes[1] < 0x20 && (bytes[2] & 7) == 2)
	{
		/* a protocol buffer that begins with a small version number and a string */
		detail = "It is an ONNX model.";
		hint = "Load the model that it was exported from, with \"risk-alert-model load\".";
	}
	else if (memcmp(bytes, "\x1F\x8B", 2) == 0 || memcmp(bytes, "PK\x03", 3) == 0 ||
			 (bytes[0] == 0x78 && bytes[1] != 0 && (0x7800 + bytes[1]) % 31 == 0))
	{
		detail = "It is compressed.";
		hint = "Unpack it. If joblib has written it, load it with \"risk-alert-model load\".";
	}
	else
		return;
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("the model's file cannot be read"),
			 errdetail("%s", detail),
			 errhint("%s", hint)));
}
