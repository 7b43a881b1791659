/*
 * later_windows.h
 *	  Scores a new row against the windows of stored rows with later event times.
 */
#ifndef RA_LATER_WINDOWS_H
#define RA_LATER_WINDOWS_H

#include "postgres.h"

#include "features/compute/look.h"
#include "rules/newrow/session_windows.h"

/*
 * Raise the row's score if later windows call for it.  The row must just have been scored with
 * "look", whose fields until, next and private_windows are set.  Features other than limits follow
 * the later events up to the time "recent_until" only.
 *
 * If "excused" is set, the score of the row's own time does not count.  Returns false if no other
 * score does either; *score is then meaningless.
 */
extern bool ra_walk_later_windows(RaRuleSet *rs, const RaWindowAccess *look, RaNewRow *new,
								  int64 recent_until, bool excused, RaScore *score);

/*
 * Does the score come only from rules that would fire without the row too, and that the row brings closer to not
 * firing?  The row must just have been scored with "look", as above. *score stays as it is.
 */
extern bool ra_improves_own_window(RaRuleSet *rs, const RaWindowAccess *look, RaNewRow *new,
								   RaScore *score);

#endif							/* RA_LATER_WINDOWS_H */
