/*
 * model_calibration.c
 *	  Reading and applying a calibration, which corrects a model's probability.
 */
#include <math.h>

#include "core/model/model_read.h"

#define MAX_POINTS 100000

#define HINT "Write {\"method\": \"sigmoid\", \"a\": -1, \"b\": 0} or " \
	"{\"method\": \"isotonic\", \"x\": [0, 1], \"y\": [0, 1]}, optionally with \"of\": \"margin\"."

enum
{
	METHOD, OF, A, B, X, Y, NMEMBERS
};

static const char *const names[] = {"method", "of", "a", "b", "x", "y"};

static bool read_sigmoid(const RaModelReader *r, const char **members, double *numbers);
static bool read_points(const RaModelReader *r, const char **members, size_t n, double *x);

bool
ra_read_calibration(const RaModelReader *r, const char *object)
{
	const char *members[NMEMBERS];
	const char *name;
	RaCalibration *calibration;
	bool		sigmoid;
	size_t		n;
	size_t		offset;

	ra_json_members(object, NMEMBERS, names, members);
	sigmoid = ra_json_is(members[METHOD], "sigmoid");
	if (!sigmoid && !ra_json_is(members[METHOD], "isotonic"))
		return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT,
							  "The calibration's \"method\" must be sigmoid or isotonic.");
	if (members[OF] != NULL && !ra_json_is(members[OF], "margin") &&
		!ra_json_is(members[OF], "probability"))
		return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT,
							  "The calibration's \"of\" must be margin or probability.");

	/* refuse unknown members, since ignoring a misspelled "of" would silently change every score */
	for (const char *at = object; ra_json_next(&at, &name); at = ra_json_skip(at))
		if (at != members[METHOD] && at != members[OF] && at != members[sigmoid ? A : X] &&
			at != members[sigmoid ? B : Y])
			return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT,
								  "The calibration has an unknown member at: %.40s", name);

	n = sigmoid ? 0 : ra_json_length(members[X]);
	if (!ra_read_limit(r, "points of calibration", n, MAX_POINTS))
		return false;
	offset = ra_read_extend(r, sizeof(RaCalibration) + 2 * (n + 1) * sizeof(double));
	if (offset == 0)
		return false;
	r->file->model->calibration = offset;
	calibration = PART_OF(r->file->model, RaCalibration, offset);
	calibration->of_margin = ra_json_is(members[OF], "margin");
	calibration->npoints = (uint32_t) n;
	return sigmoid ? read_sigmoid(r, members, calibration->numbers) :
		read_points(r, members, n, calibration->numbers);
}

static bool
read_sigmoid(const RaModelReader *r, const char **members, double *numbers)
{
	for (int m = A; m <= B; m++)
	{
		const char *at = members[m];

		if (!ra_read_double(r, names[m], &at, &numbers[m - A]) || !isfinite(numbers[m - A]))
			return ra_read_wrong(r, names[m], members[m]);
	}
	return true;
}

static bool
read_points(const RaModelReader *r, const char **members, size_t n, double *x)
{
	double	   *y = x + n;

	if (!ra_read_numbers(r, "x", members[X], n, x) || !ra_read_numbers(r, "y", members[Y], n, y))
		return false;
	for (size_t i = 0; i < n; i++)
		if ((i > 0 && x[i] < x[i - 1]) || y[i] < 0 || y[i] > 1)
			return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT,
								  "The calibration's \"x\" must ascend, and its \"y\" must be "
								  "between 0 and 1.");
	return true;
}

double
ra_calibrate(const RaCalibration *calibration, double x)
{
	const double *xs = calibration->numbers;
	const double *ys = xs + calibration->npoints;
	uint32_t	low = 0;
	uint32_t	high;

	if (calibration->npoints == 0)
		return 1 / (1 + exp(calibration->numbers[0] * x + calibration->numbers[1]));
	high = calibration->npoints - 1;
	if (x >= xs[high])
		return ys[high];
	if (!(x >= xs[low]))
		return ys[low];
	while (high - low > 1)
	{
		uint32_t	middle = (low + high) / 2;

		*(xs[middle] <= x ? &low : &high) = middle;
	}
	return ys[low] + (ys[high] - ys[low]) * ((x - xs[low]) / (xs[high] - xs[low]));
}
