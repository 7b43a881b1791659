/*
 * members.h
 *	  Which nodes of the cluster are there, as far as this node knows.
 */
#ifndef RA_MEMBERS_H
#define RA_MEMBERS_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "cluster/member/place.h"

#define RA_MEMBER_DATA_MAX 192

typedef struct RaMember
{
	char		name[NAMEDATALEN];
	bool		live;
	bool		leader;
	bool		self;
	double		load;			/* as the node published it; 0: idle */
	TimestampTz last_seen;
	char		data[RA_MEMBER_DATA_MAX];	/* what else it published */
} RaMember;

/*
 * The members, in a palloc'd array sorted by name; their number.  *version, if
 * wanted, changes whenever a member comes or goes: nodes that know the same
 * version know the same members.
 */
extern int	ra_members(RaMember **members, uint64 *version);

/*
 * The lowest name of the other nodes if this one has no coordination service, and so cannot know
 * which nodes are live or lead; otherwise NULL.  Needs a transaction.
 */
extern const char *ra_uncoordinated_peer(void);

/* Raise an ERROR, which names the function, if there is such a node */
extern void ra_require_coordination(const char *function);

/* What this node publishes about itself; for the broker.  place: ra_place_mark() */
extern void ra_member_describe(char *data, Size size, bool leading, uint32 place);

/*
 * What becomes of this server if another one is the member of its name, and publishes this.  It
 * gives way to its own copy or standby, but not to its former primary, nor to a stranger.
 */
extern RaPlace ra_member_leaves_us(const char *data, uint32 place);

/* Does this server take writes, while another one may be the node that it is named after? */
extern bool ra_passive(void);

/* The same as the value of setting risk_alert.passive */
extern const char *ra_show_passive(void);

/* An ERROR if it is passive */
extern void ra_refuse_passive(void);

/* Does it publish word=value about itself? */
extern bool ra_member_says(const RaMember *member, const char *word, const char *value);

/* What it publishes of that kind; false: nothing */
extern bool ra_member_word(const RaMember *member, const char *word, char *value, Size size);

#endif							/* RA_MEMBERS_H */
