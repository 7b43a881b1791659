# Joins the steps between consecutive versions into one script that upgrades from version "from":
#
#	awk -f sql/upgrade/chain.awk from=0.2 sql/upgrade/before.sql \
#		step=0.1 sql/released/risk_alert--0.1--0.2.sql step=0.2 sql/released/risk_alert--0.2--0.3.sql \
#		step=0.3 (the output of assemble.awk) step= sql/upgrade/after.sql
#
# PostgreSQL would run the released steps one after the other by itself, but they drop functions that
# users' objects may depend on.  Here, each DROP FUNCTION becomes a call of retire(); see before.sql.

BEGIN {
	print "\\echo Use \"ALTER EXTENSION risk_alert UPDATE\" to load this file. \\quit"
}

step "" == from "" {
	reached = 1
}

step == "" {
	print
	next
}

# Steps that were released since 0.4 contain before.sql and after.sql, which must run only once
/^-- BEGIN once/, /^-- END once/ {
	next
}

# before.sql has set the search_path for all steps
!reached || /^\\echo / || /^SET LOCAL search_path / {
	next
}

/^DROP FUNCTION .*;$/ {
	$0 = "SELECT risk_alert_upgrade.retire('" substr($0, 15, length($0) - 15) "', '" step "');"
}

{
	print
}
