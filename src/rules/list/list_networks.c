/*
 * list_networks.c
 *	  Finds the networks of a list that contain an address, without reading the list.
 *
 * A network is plain if it is written as the type cidr prints it, like 192.0.2.0/24.  Of each size,
 * only one plain network can contain an address, and that is looked up by its text.  So a process
 * needs to know only which sizes a list has, which the index list_entry_networks tells.
 *
 * A network's size is its prefix length, plus IPV6_SIZES for IPv6.
 */
#include "postgres.h"

#include <sys/socket.h>

#include "access/genam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "executor/tuptable.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inet.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/extension.h"
#include "rules/list/list_networks.h"

#define IPV6_SIZES	32

/* Longer IPv6 prefixes can stand for IPv4 networks, and are left to list_spellings.c */
#define IPV6_BITS	96

/* column of risk_alert.list_entry */
#define Anum_entry_value 2

PG_FUNCTION_INFO_V1(ra_network_size);

static int	plain_size(const char *entry);
static char *network_text(int family, const unsigned char *address, int bits);

/* risk_alert_internal._network_size(entry text): NULL unless the entry is a plain network */
Datum
ra_network_size(PG_FUNCTION_ARGS)
{
	int			size = plain_size(text_to_cstring(PG_GETARG_TEXT_PP(0)));

	if (size < 0)
		PG_RETURN_NULL();
	PG_RETURN_INT32(size);
}

/* Return the size of an entry that is a plain network, or else -1 */
static int
plain_size(const char *entry)
{
	bool		is_ipv6 = strchr(entry, ':') != NULL;
	int			family = is_ipv6 ? PGSQL_AF_INET6 : PGSQL_AF_INET;
	unsigned char address[16] = {0};
	int			bits = strchr(entry, '/') != NULL ? pg_inet_net_pton(family, entry, address, -1) : -1;

	if (bits < 0 || bits >= (is_ipv6 ? IPV6_BITS : IPV6_SIZES) ||
		strcmp(entry, network_text(family, address, bits)) != 0)
		return -1;
	return is_ipv6 ? IPV6_SIZES + bits : bits;
}

/* Return the plain text of the network with this prefix length that contains the address */
static char *
network_text(int family, const unsigned char *address, int bits)
{
	unsigned char network[16] = {0};
	char		text[64];

	memcpy(network, address, (bits + 7) / 8);
	if (bits % 8 != 0)
		network[bits / 8] &= 0xFF << (8 - bits % 8);
	if (pg_inet_net_ntop(family, network, bits, text, sizeof(text)) == NULL)
		elog(ERROR, "could not format a network: %m");
	return pstrdup(text);
}

Bitmapset *
ra_network_sizes(int32 list_id)
{
	Relation	rel = table_open(ra_extension_relid("list_entry"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid("list_entry_networks"), AccessShareLock);
	Snapshot	snapshot = RegisterSnapshot(GetCatalogSnapshot(RelationGetRelid(rel)));
	IndexScanDesc scan = ra_index_beginscan(rel, index, snapshot, 2, 0);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	Bitmapset  *sizes = NULL;

	/* skip from each size to the next larger one */
	for (int size = -1;;)
	{
		ScanKeyData keys[2];
		bool		isnull;

		ScanKeyInit(&keys[0], 1, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(list_id));
		ScanKeyInit(&keys[1], 2, BTGreaterStrategyNumber, F_INT4GT, Int32GetDatum(size));
		index_rescan(scan, keys, 2, NULL, 0);
		if (!index_getnext_slot(scan, ForwardScanDirection, slot))
			break;
		size = plain_size(TextDatumGetCString(slot_getattr(slot, Anum_entry_value, &isnull)));
		sizes = bms_add_member(sizes, size);
	}
	ExecDropSingleTupleTableSlot(slot);
	index_endscan(scan);
	UnregisterSnapshot(snapshot);
	index_close(index, AccessShareLock);
	table_close(rel, AccessShareLock);
	return sizes;
}

List *
ra_networks_around(Datum value, const Bitmapset *sizes, List *found)
{
	const inet *address = DatumGetInetPP(value);
	int			first = ip_family(address) == PGSQL_AF_INET ? 0 : IPV6_SIZES;
	int			last = first + Min(ip_bits(address), ip_maxbits(address) - 1);

	for (int size = first - 1; (size = bms_next_member(sizes, size)) >= 0 && size <= last;)
		found = lappend(found, network_text(ip_family(address), ip_addr(address), size - first));
	return found;
}
