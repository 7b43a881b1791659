# Makes the step that upgrades the extension from the latest release; chain.awk completes the script:
#
#	awk -f sql/upgrade/assemble.awk \
#		part=released sql/released/risk_alert--0.6.sql \
#		part=upgrade sql/upgrade/begin.sql part=install sql/install/base/schema.sql \
#		part=upgrade sql/upgrade/0.6--0.7.sql \
#		part=install (the other files of sql/install/order)
#
# The statements of the install script are compared with those of the released one:
#
#	functions, views		are all created again, with OR REPLACE
#	SET, DO					run again, so DO blocks must bear that; but no SET that part=upgrade has
#	COMMENT					runs again, since it may override one that a DO block has just set
#	CREATE TABLE, INDEX ...	run if the released script has no object of that name; what has
#							changed about an object is for the part=upgrade file, which is copied
#	all others				run if the released script does not have the very same statement
#
# A function whose arguments' names or result have changed can't be replaced.  The old one gets
# another name, and is dropped at the end, when everything uses the new one.  So are functions that
# the install script no longer has.  Functions are known by their COMMENT, which each must have.
#
# Since PostgreSQL 14.5, CREATE OR REPLACE in an extension's script fails if the object is there and
# does not belong to the extension, so that nobody can plant one.

FNR == 1 && part == "upgrade" {
	print ""
}

part == "upgrade" {
	print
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
	if (text != "") {
		print "assemble.awk: a statement has no end: " text > "/dev/stderr"
		exit 1
	}
	print "\n-- What this version no longer has: first what was made last, since it may use the others"
	for (i = old_functions; i >= 1; i--)
		if (old_function[i] in renamed)
			print "DROP FUNCTION " renamed[old_function[i]] ";"
		else if (!exists["FUNCTION " old_function[i]] && !(name_of(old_function[i]) in dropped))
			print "DROP FUNCTION " old_function[i] ";"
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
	} else if (part == "upgrade") {
		if (code ~ /^DROP (FUNCTION|VIEW) /)
			dropped[name_of(word(code, 3))] = 1
		else if (code ~ /^SET /)
			is_set[code] = 1
	} else
		install()
	text = code = ""
}

function released(  sig)
{
	known[code] = 1
	if (code ~ /^(CREATE|INSERT)/)
		known[object()] = 1
	if (code ~ /^CREATE FUNCTION/)
		latest = header()
	if (code ~ /^COMMENT ON FUNCTION/) {
		sig = commented()
		sub(/^FUNCTION /, "", sig)
		old_function[++old_functions] = sig
		old_header[sig] = latest
	}
}

function install(  sig, name)
{
	if (code ~ /^COMMENT ON /)
		exists[commented()] = 1
	if (code ~ /^CREATE FUNCTION/) {
		pending = text
		pending_header = header()
		sub(/CREATE FUNCTION/, "CREATE OR REPLACE FUNCTION", pending)
		return
	}
	if (pending != "") {
		# the comment that follows a function tells its signature
		if (code !~ /^COMMENT ON FUNCTION/) {
			print "assemble.awk: no COMMENT follows on " pending_header > "/dev/stderr"
			exit 1
		}
		sig = commented()
		sub(/^FUNCTION /, "", sig)
		name = name_of(sig)
		if (sig in old_header && old_header[sig] != pending_header && !(name in dropped)) {
			renamed[sig] = sig
			sub(/\(/, "_before(", renamed[sig])
			print "\nALTER FUNCTION " sig " RENAME TO " \
				substr(name, index(name, ".") + 1) "_before;"
			anew[name] = 1
		}
		print "\n" pending
		pending = ""
	}
	if (code ~ /^(SET|DO) /) {
		if (!(code in is_set))
			print "\n" text
	} else if (code ~ /^(CREATE|INSERT)/) {
		if (code ~ /^CREATE VIEW/)
			sub(/CREATE VIEW/, "CREATE OR REPLACE VIEW", text)
		else if (object() in known)
			return
		print "\n" text
	} else if (code ~ /^COMMENT / || !(code in known) || is_new(code))
		print text
}

# The object that a CREATE or INSERT statement makes, as a key: its first words
function object(  key)
{
	key = code
	if (key ~ /^CREATE (CONSTRAINT )?TRIGGER/) {
		match(key, / ON [^ ]+/)
		return substr(key, 1, index(key, " AFTER ")) substr(key, RSTART, RLENGTH)
	}
	if (key ~ /^CREATE CAST/)
		return substr(key, 1, index(key, ")"))
	if (key ~ /^CREATE (UNIQUE )?INDEX/)
		return substr(key, 1, index(key, " ON "))
	sub(/ ?[(;].*/, "", key)
	sub(/ (AS|HANDLER|VALIDATOR|USING|LIKE) .*/, "", key)
	return key
}

# A function's name, arguments and result
function header()
{
	return substr(code, 1, match(code, / LANGUAGE /) - 1)
}

# What a COMMENT is on: FUNCTION risk_alert.capture()
function commented()
{
	return substr(code, 12, index(code, " IS ") - 12)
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

# Is the statement about a function or view that was dropped, or renamed and made anew?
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
