/*
 * distance.c
 *	  Great-circle distance and speed, for rules about impossible travel.
 *
 * The earth is modelled as a sphere of its mean radius, with an error of at most 0.5 %.  The
 * formula is numerically accurate for both nearby and antipodal points.  It is written in terms of
 * the differences between the coordinates, so the distance from a place to itself is exactly 0
 * however products are rounded.  Anything else would be an infinite speed at equal times.
 */
#include "postgres.h"

#include <math.h>

#include "fmgr.h"
#include "utils/float.h"
#include "utils/timestamp.h"

#define EARTH_RADIUS_KM 6371.0088
#define DEGREE (M_PI / 180.0)

PG_FUNCTION_INFO_V1(ra_distance_km);
PG_FUNCTION_INFO_V1(ra_speed_kmh);

/* Return the cosine of a latitude in degrees; exactly 0 at the poles */
static double
cos_latitude(double latitude)
{
	return sin((90 - fabs(latitude)) * DEGREE);
}

/*
 * Return the distance in km between two positions in degrees.  Positions come from devices, so an
 * invalid one is treated as unknown and gives NaN.
 */
static double
distance(double lat1, double lon1, double lat2, double lon2)
{
	double		along;
	double		across;
	double		versine;
	double		x;
	double		y;
	double		z;

	if (!(fabs(lat1) <= 90 && fabs(lat2) <= 90 && fabs(lon1) <= 360 && fabs(lon2) <= 360))
		return get_float8_nan();
	along = (lat2 - lat1) * DEGREE;
	across = remainder(lon2 - lon1, 360) * DEGREE;
	versine = 2 * sin(across / 2) * sin(across / 2);
	x = cos(along) - cos_latitude(lat1) * cos_latitude(lat2) * versine;
	y = cos_latitude(lat2) * sin(across);
	z = sin(along) + sin(lat1 * DEGREE) * cos_latitude(lat2) * versine;
	/* not hypot(), which rounds differently on x86 and ARM */
	return EARTH_RADIUS_KM * atan2(sqrt(y * y + z * z), x);
}

/* risk_alert.distance_km(lat1, lon1, lat2, lon2): the distance between two positions; NULL if one is invalid */
Datum
ra_distance_km(PG_FUNCTION_ARGS)
{
	double		km = distance(PG_GETARG_FLOAT8(0), PG_GETARG_FLOAT8(1), PG_GETARG_FLOAT8(2),
							  PG_GETARG_FLOAT8(3));

	if (isnan(km))
		PG_RETURN_NULL();
	PG_RETURN_FLOAT8(km);
}

/* risk_alert.speed_kmh(lat1, lon1, time1, lat2, lon2, time2): the speed needed to travel between two positions */
Datum
ra_speed_kmh(PG_FUNCTION_ARGS)
{
	double		km = distance(PG_GETARG_FLOAT8(0), PG_GETARG_FLOAT8(1), PG_GETARG_FLOAT8(3),
							  PG_GETARG_FLOAT8(4));
	TimestampTz time1 = PG_GETARG_TIMESTAMPTZ(2);
	TimestampTz time2 = PG_GETARG_TIMESTAMPTZ(5);
	double		hours = fabs((double) time2 - (double) time1) / (double) USECS_PER_HOUR;

	if (isnan(km) || TIMESTAMP_NOT_FINITE(time1) || TIMESTAMP_NOT_FINITE(time2))
		PG_RETURN_NULL();
	if (km == 0)
		PG_RETURN_FLOAT8(0);
	PG_RETURN_FLOAT8(hours > 0 ? km / hours : get_float8_infinity());
}
