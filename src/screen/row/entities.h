/*
 * entities.h
 *	  Locks that serialize the screening of rows of the same entity.
 */
#ifndef RA_SCREEN_ENTITIES_H
#define RA_SCREEN_ENTITIES_H

#include "postgres.h"

#include "access/xact.h"

#include "features/define/feature.h"
#include "rules/score/score.h"

/* The lock keys of the entities that a row must lock */
typedef struct RaScreenEntities
{
	int			n;
	uint64	   *keys;			/* ascending, so those that two tables have in common are first */
	bool		reserved;		/* true if owner nodes order the rows of a shared entity, instead
								 * of a lock */
	bool		combined;		/* the value for RaQuestion.combined */
} RaScreenEntities;

/*
 * Compute the row's lock keys.  "chosen" limits them to these entities, each a list of column
 * names; NIL means the entities of all rules that can deny.  If "pending" is set, shared entities
 * get no key.
 */
extern void ra_screen_entities(RaRuleSet *rs, const RaRow *row, const List *chosen, bool pending,
							   RaScreenEntities *entities);

/*
 * May this score have missed a denial, because it adds up points from shared entities that
 * different nodes own?
 */
extern bool ra_screen_sums_owners(RaRuleSet *rs, const RaScore *score);

/*
 * Lock the entities until the end of the transaction (serial), or until ra_screen_unlock().
 * Returns false if some were not locked because the transaction already holds
 * ra_screen_most_locks() locks.
 */
extern bool ra_screen_lock(const RaScreenEntities *entities, bool serial);
extern int64 ra_screen_most_locks(void);

#ifdef USE_ASSERT_CHECKING
/* Has this process locked all of the entities, for the row or until commit? */
extern bool ra_screen_is_locked(const RaScreenEntities *entities);
#endif

/*
 * ra_screen_locks() returns the number of locks that are not held until commit.  ra_screen_unlock()
 * releases all but the first n of them.
 */
extern int	ra_screen_locks(void);
extern void ra_screen_unlock(int n);

/*
 * These two do the same for the locks that are held until commit.  Such locks may be released only
 * before the row is scored.
 */
extern int	ra_screen_long_locks(void);
extern void ra_screen_unlock_long(int n);

/*
 * Release the entity locks when a transaction ends.  A subtransaction that commits passes them to
 * its parent.
 */
extern void ra_screen_entities_xact(XactEvent event);
extern void ra_screen_entities_subxact(SubXactEvent event);

#endif							/* RA_SCREEN_ENTITIES_H */
