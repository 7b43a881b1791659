/*
 * test_window_random.c
 *	  Random operations on windows, against a naive model (window_model.h).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "window_driver.h"
#include "seed.h"

/* One measure; its flags may be changed */
static RaWindowSpec
one_measure(RaMeasureKind kind)
{
	RaWindowSpec spec;

	memset(&spec, 0, sizeof(spec));
	spec.nmeasures = 1;
	spec.measures[0].kind = (uint8_t) kind;
	spec.measures[0].sum = kind == RA_MEASURE_INT;
	spec.measures[0].sumsq = kind == RA_MEASURE_INT;
	spec.measures[0].minmax = kind == RA_MEASURE_INT || kind == RA_MEASURE_FLOAT;
	return spec;
}

/* Events come, late ones too, and go; between two looks the range hardly changes */
static void
percentiles_follow_their_ranges(void **state)
{
	(void) state;
	for (uint64_t seed = 1; seed <= test_cases(24); seed++)
	{
		Source		source = {NULL, 0, test_seed(seed)};
		RaWindowSpec spec = one_measure(seed % 4 ? RA_MEASURE_INT : RA_MEASURE_FLOAT);
		const RaValue *values[400];
		Model		model;

		spec.measures[0].always = seed % 3 == 0;
		spec.measures[0].decimal = seed % 4 >= 2;
		spec.measures[0].ranked = 3;
		model_init(&model, &spec, 32, 0);
		model.nvalues = seed % 2 ? 1000 : 30;
		model.mixed = seed % 8 == 3;
		for (int step = 0; step < 3000; step++)
		{
			uint32_t	lo = model_bound(&model, model.now - 150);
			uint32_t	pick = draw_below(&source, model.count);
			ModelEvent	event;
			RaValue		self;

			memset(&event, 0, sizeof(event));
			event.time = step % 8 == 7 ? model.now - draw_below(&source, 150) : ++model.now;
			event.key = (uint64_t) step;
			if (step % 16 == 5 && pick < model.count)	/* another value for one that is there */
			{
				event.time = model.events[pick].time;
				event.key = model.events[pick].key;
			}
			event.values[0] = draw_value(&source, &model, &spec.measures[0]);
			(void) model_add(&model, &source, &event);
			if (step % 16 == 15 && pick < model.count)
				model_remove(&model, model.events[pick].time, model.events[pick].key);
			if (step % 32 == 31)
				model_trim(&model, model.now - 160);
			self = draw_value(&source, &model, &spec.measures[0]);
			check_percentiles(&model, 0, lo, model.count, &self, values,
							  model_values(&model, 0, lo, model.count, &self, values));
		}
		model_free(&model);
	}
}

static void
random_operations_agree_with_the_model(void **state)
{
	(void) state;
	for (uint64_t seed = 1; seed <= test_cases(400); seed++)
	{
		Source		source = {NULL, 0, test_seed(seed)};
		RaWindowSpec spec;
		Model		model;

		draw_spec(&source, &spec);
		model_init(&model, &spec, draw_below(&source, 20), draw_below(&source, 50));
		model.max_count = seed % 4 ? 40 : 300;
		model.nvalues = 1 + (int) draw_below(&source, 300);
		model.huge = seed % 3 == 0;
		model.edge = seed % 5 < 2;
		model.mixed = seed % 7 < 4;
		for (int step = 0; step < (seed % 4 ? 400 : 900); step++)
		{
			model_step(&model, &source);
			if (step % 7 == 0)
				model_check(&model, &source);
		}
		model_free(&model);
	}
}

/* Beyond 65535 events distances take 32 bits: across the change and back */
static void
large_windows_agree_with_the_model(void **state)
{
	RaWindowSpec spec;
	Source		source = {NULL, 0, test_seed(7)};
	Model		model;

	(void) state;
	memset(&spec, 0, sizeof(spec));
	spec.nmeasures = 2;
	spec.measures[0].kind = RA_MEASURE_HASH;
	spec.measures[1] = one_measure(RA_MEASURE_INT).measures[0];
	spec.measures[1].ranked = 2;
	model_init(&model, &spec, 65535, 0);
	model.max_count = 100000;

	/* a few hundred values, and one that comes at both ends */
	for (int64_t i = 0; i < 66000; i++)
	{
		bool		rare = i == 0 || i == 65530 || i == 65990;
		RaValue		values[2] = {{.state = RA_VALUE_FINITE,.v.h = rare ? 99999 : (uint64_t) (i * i % 2003)},
		{.state = RA_VALUE_FINITE,.v.i = (i * 7919) % 10007}};
		RaEvent		event = {i, 0, values};

		if (ra_window_add(model.window, &spec, &event) == RA_WINDOW_FULL)
		{
			model_resize(&model, 66100, 0, 0);
			assert_int_equal(ra_window_add(model.window, &spec, &event), RA_WINDOW_OK);
		}
		if (model.count == model.room)
		{
			model.room = model.room * 2 + 16;
			model.events = realloc(model.events, model.room * sizeof(ModelEvent));
		}
		memset(&model.events[model.count], 0, sizeof(ModelEvent));
		model.events[model.count].time = i;
		memcpy(model.events[model.count].values, values, sizeof(values));
		model.count++;
	}
	model.now = 66000;
	for (int round = 0; round < 4; round++)
	{
		for (uint32_t lo = 0; lo < model.count; lo += 13001)
			for (int m = 0; m < 2; m++)
			{
				check_range(&model, m, lo, model.count, NULL);
				check_range(&model, m, lo, lo + (model.count - lo) / 2, NULL);
			}
		for (int step = 0; step < 30; step++)
			model_step(&model, &source);
		if (round == 1)
		{
			model_trim(&model, 3000);
			model_resize(&model, 65535, 0, 0);
		}
	}
	model_free(&model);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(percentiles_follow_their_ranges),
		cmocka_unit_test(random_operations_agree_with_the_model),
		cmocka_unit_test(large_windows_agree_with_the_model),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
