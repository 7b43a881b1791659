/*
 * fuzz_name.c
 *	  libFuzzer target for src/core/name.
 *
 * Each line of the input is a name, for both versions and as free text.  Scores must be symmetric
 * and between 0 and 1, a name must equal itself, and the index must find every name that a scan
 * finds.
 */
#include "../unit/names.h"

#define MOST_NAMES 4

int			LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static RaNameReader reader;
	static RaName names[RA_NAME_IN_TEXT + 1][MOST_NAMES];
	int			n = 0;

	for (size_t start = 0; start < size && n < MOST_NAMES;)
	{
		const uint8_t *end = memchr(data + start, '\n', size - start);
		size_t		length = end != NULL ? (size_t) (end - data) - start : size - start;
		size_t		address[2];
		bool		readable = true;
		RaLetter   *folded = malloc(RA_FOLDED_ROOM(length) * sizeof(RaLetter));

		if (ra_name_fold((const char *) data + start, (int32_t) length, folded) < 0)
			abort();
		free(folded);
		ra_find_address((const char *) data + start, length, &address[0], &address[1]);
		if (address[0] > address[1] || address[1] > length)
			abort();
		(void) ra_name_is_comparable((const char *) data + start, (int32_t) length);
		(void) ra_text_is_comparable((const char *) data + start, (int32_t) length);
		for (RaNameMethod method = RA_NAME_V1; method <= RA_NAME_IN_TEXT; method++)
		{
			RaNameFault fault;

			free_windows(&names[method][n]);
			fault = read_by(&reader, (const char *) data + start, length, method,
							&names[method][n]);
			if (fault == RA_NAME_ICU_FAILED)
				abort();
			readable &= fault == RA_NAME_OK;
		}
		n += readable;
		start += length + 1;
	}
	for (RaNameMethod method = RA_NAME_V1; method <= RA_NAME_IN_TEXT; method++)
	{
		if (compare_with_scan(names[method], names[ra_listed_method(method)], n) < 0)
			abort();
	}
	for (int i = 1; i < n; i++)
	{
		(void) ra_rare_words(&names[RA_NAME_V3][i]);
		(void) ra_company_grade(&names[RA_NAME_V3][i], &names[RA_NAME_V3][0], RA_PARTY_ORGANISATION);
		(void) ra_text_grade(&names[RA_NAME_IN_TEXT][i], &names[ra_listed_method(RA_NAME_IN_TEXT)][0], RA_PARTY_CRAFT, i % 2 == 0);
	}
	return 0;
}
