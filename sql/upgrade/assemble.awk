# Makes the script that updates the extension from one release directly to this version:
#
#	awk -f sql/upgrade/assemble.awk from=0.5 part=released sql/released/risk_alert--0.5.sql \
#		part=upgrade (begin.sql, retire.sql, locks.sql) part=install sql/install/base/schema.sql \
#		part=upgrade (the steps 0.5--0.6.sql and 0.6--0.7.sql) \
#		part=install (the other files of sql/install/order) part=upgrade end.sql
#
# The files with part=upgrade are copied.  Of the install script, these statements are taken:
#
#	CREATE FUNCTION			if it has changed, or a step names it, or its body is parsed and may
#							therefore refer to a function that is replaced
#	CREATE VIEW, DO			always, so DO blocks must be able to run twice
#	CREATE TABLE, INDEX ...	if the release has no object of that name, or a step has dropped it
#	all others				if the release does not have the very same statement
#
# The release's functions that are gone, or whose arguments or result have changed, get another name
# after the steps.  They are retired at the end, when everything uses the new ones (retire.sql).  So
# are the views and tables that are gone.  Functions are known by their COMMENT, which each must have.
#
# Since PostgreSQL 14.5, CREATE OR REPLACE in an extension's script fails if the object is there and
# does not belong to the extension, so that nobody can plant one.

BEGIN {
	emit("\\echo Use \"ALTER EXTENSION risk_alert UPDATE\" to load this file. \\quit")
}

part == "upgrade" {
	if (FNR == 1 && FILENAME ~ /end\.sql$/)
		retire_at = lines
	emit((FNR == 1 ? "\n" : "") $0)
	if (FILENAME ~ /--[0-9.]+sql$/)
		rename_at = lines
}

# Cut the text into statements: text is one as written, code is it without comments.
{
	rest = $0
	if (text == "" && (rest ~ /^[ \t]*(--.*)?$/ || rest ~ /^\\/))
		next
	while (rest != "") {
		if (text == "") {
			sub(/^[ \t]+/, "", rest)
			if (rest == "" || rest ~ /^--/)
				break
		}
		if (quote != "") {
			at = index(rest, quote)
			if (at == 0) {
				add(rest)
				rest = ""
			} else {
				add(substr(rest, 1, at + length(quote) - 1))
				rest = substr(rest, at + length(quote))
				quote = ""
			}
		} else if (match(rest, /'|"|--|;|\$[A-Za-z_]*\$/)) {
			found = substr(rest, RSTART, RLENGTH)
			if (found == "--") {
				text = text rest
				code = code substr(rest, 1, RSTART - 1)
				rest = ""
			} else {
				add(substr(rest, 1, RSTART + RLENGTH - 1))
				rest = substr(rest, RSTART + RLENGTH)
				if (found != ";")
					quote = found
				else if (!in_atomic_body())
					statement()
			}
		} else {
			add(rest)
			rest = ""
		}
	}
	if (text != "")
		add("\n")
}

END {
	if (text != "")
		fail("a statement has no end: " text)
	for (i = 1; i <= lines; i++) {
		print line[i]
		if (i == rename_at)
			rename_functions()
		if (i == retire_at)
			retire_objects()
	}
}

function emit(s)
{
	line[++lines] = s
}

function fail(message)
{
	print "assemble.awk: " message > "/dev/stderr"
	lines = 0
	text = ""
	exit 1
}

function rename_functions(  i, sig)
{
	print ""
	for (i = 1; i <= olds; i++)
		if (is_retired(i) && old_kind[i] == "FUNCTION") {
			sig = old_name[i]
			print "ALTER FUNCTION " sig " RENAME TO " short_name(sig) "_before;"
		}
}

# What was made last goes first, since it may use the others
function retire_objects(  i, name)
{
	print ""
	for (i = olds; i >= 1; i--) {
		name = old_name[i]
		if (!is_retired(i))
			continue
		if (old_kind[i] == "FUNCTION") {
			sub(/\(/, "_before(", name)
			print "SELECT risk_alert_upgrade.retire('" name "', '" from "');"
		} else if (old_kind[i] == "VIEW")
			print "SELECT risk_alert_upgrade.retire_view('" name "', '" from "');"
		else if (name in dumped)
			fail("table " name " has stored data, and is gone")
		else
			print "DROP TABLE " name ";"
	}
}

function is_retired(i)
{
	return !(old_name[i] in stays) && !(name_of(old_name[i]) in dropped)
}

function add(s)
{
	text = text s
	code = code s
}

# Does the last semicolon belong to a function body between BEGIN ATOMIC and END?
function in_atomic_body()
{
	return code ~ /\nBEGIN ATOMIC\n/ && code !~ /\nEND;$/
}

function statement()
{
	gsub(/[ \t\n]+/, " ", code)
	sub(/^ /, "", code)
	if (part == "released") {
		# version 0.1 had its helpers in schema risk_alert
		gsub(/risk_alert\._/, "risk_alert_internal._", code)
		released()
	} else if (part == "install")
		install()
	else if (code ~ /^SET /)
		known[code] = 1
	else if (FILENAME ~ /--[0-9.]+sql$/) {
		steps = steps " " code
		if (code ~ /^DROP (FUNCTION|INDEX) IF EXISTS /) {
			dropped[name_of(word(code, 5))] = 1
			delete known["CREATE INDEX " short_name(word(code, 5))]
		}
	}
	text = code = ""
}

function released(  words)
{
	known[code] = 1
	if (code ~ /^(CREATE|INSERT)/)
		known[object()] = 1
	if (code ~ /^CREATE FUNCTION/) {
		known[text] = 1
		latest = header()
	} else if (code ~ /^COMMENT ON FUNCTION/) {
		old_kind[++olds] = "FUNCTION"
		old_name[olds] = signature()
		old_header[signature()] = latest
	} else if (code ~ /^CREATE (VIEW|TABLE) /) {
		old_kind[++olds] = word(code, 2)
		old_name[olds] = name_of(word(code, 3))
	} else if (code ~ /^SELECT .*pg_extension_config_dump/) {
		split(code, words, "'")
		dumped[words[2]] = 1
	}
}

function install(  name)
{
	if (code ~ /^CREATE FUNCTION/) {
		pending = text
		pending_header = header()
		pending_is_same = (text in known) && code ~ /(\$;$| LANGUAGE c )/
	} else if (pending != "")
		install_function()
	else if (code ~ /^DO /)
		emit("\n" text)
	else if (code ~ /^(CREATE|INSERT)/) {
		name = name_of(word(code, 3))
		if (code ~ /^CREATE (VIEW|TABLE) /)
			stays[name] = 1
		if (sub(/^CREATE VIEW/, "CREATE OR REPLACE VIEW", text))
			views[name] = 1
		else if (object() in known)
			return
		emit("\n" text)
	} else if (!(code in known) || is_new(code) || comments_view())
		emit(text)
}

# Takes a function when the comment that follows it has told its signature
function install_function(  sig)
{
	if (code !~ /^COMMENT ON FUNCTION/)
		fail("no COMMENT follows on " pending_header)
	sig = signature()
	if (old_header[sig] == pending_header)
		stays[sig] = 1
	else
		anew[name_of(sig)] = 1
	if (!pending_is_same || !(code in known) || steps ~ "[.']" short_name(sig) "[';(]") {
		sub(/CREATE FUNCTION/, "CREATE OR REPLACE FUNCTION", pending)
		emit("\n" pending "\n" text)
	}
	pending = ""
}

# Is this the comment of a view's column?  It must override the one that a DO block sets.
function comments_view(  name)
{
	name = word(code, 4)
	sub(/\.[^.]*$/, "", name)
	return code ~ /^COMMENT ON COLUMN / && (name in views)
}

# The object that a CREATE or INSERT statement makes, as a key: its first words
function object(  key)
{
	key = code
	if (key ~ /^CREATE (CONSTRAINT )?TRIGGER/) {
		match(key, / ON [^ ]+/)
		sub(/ (BEFORE|AFTER|INSTEAD) .*/, substr(key, RSTART, RLENGTH), key)
		return key
	}
	if (key ~ /^CREATE CAST/)
		return substr(key, 1, index(key, ")"))
	sub(/ ?[(;].*/, "", key)
	sub(/ (AS|HANDLER|VALIDATOR|USING|LIKE|ON) .*/, "", key)
	return key
}

# A function's name, arguments and result
function header()
{
	return substr(code, 1, match(code, / LANGUAGE /) - 1)
}

# The function that a COMMENT is on: risk_alert.capture()
function signature()
{
	return substr(code, 21, index(code, " IS ") - 21)
}

# The name without schema and arguments
function short_name(sig)
{
	return name_of(substr(sig, index(sig, ".") + 1))
}

function name_of(sig)
{
	sub(/[(;].*/, "", sig)
	return sig
}

function word(s, n,  words)
{
	split(s, words, " ")
	return words[n]
}

# Is the statement about a function or index that was dropped or renamed, and made anew?
function is_new(s,  name)
{
	for (name in dropped)
		if (index(s, " " name "(") || index(s, " " name " "))
			return 1
	for (name in anew)
		if (index(s, " " name "("))
			return 1
	return 0
}
