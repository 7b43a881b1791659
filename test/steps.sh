# shellcheck shell=bash
#
# steps.sh
#	  Runs several test commands and adds up their results; .ci/run and test/long source it.
#
# A command must write "result" and, if something failed, "failures" into the folder that LOGS names,
# as test/run and test/versions do.
#
# If "record" names a folder, a step that passes leaves its result there, and is not run again.  Of a
# step that fails or is interrupted, the folder keeps the jobs that have passed (test/jobs.sh).

steps=()
began=$SECONDS
rm -rf test_output

# A step that copies the tree would fail if another one created a folder in it meanwhile
mkdir -p test_output build_output

describe_tree() {
	{ git rev-parse HEAD; git status --porcelain; } 2>&1
}
tree_at_start=$(describe_tree)

# Steps remove their own servers when they are terminated
trap 'trap - EXIT; jobs -p | xargs -r kill 2>/dev/null; wait' EXIT
trap 'exit 130' INT TERM

# start_step name command ...: run the command in the background; its logs go to test_output/NAME
start_step() {
	local name=$1

	shift
	steps+=("$name")
	if [ -n "${record:-}" ] && [ "$(describe_tree)" != "$tree_at_start" ]; then
		echo 'The tree has changed, so nothing more is recorded'
		record=
	fi
	echo "$EPOCHSECONDS" >"test_output/$name.began"
	if [ -z "${record:-}" ]; then
		LOGS=test_output/$name exec "$@"
	elif [ -f "$record/$name.result" ]; then
		echo "passed in an earlier run, in $(cat "$record/$name.seconds") s"
		install -D -m 644 "$record/$name.result" "test_output/$name/result"
	else
		LOGS=test_output/$name PASSED=$record/$name.jobs exec "$@"
	fi >"test_output/$name.out" 2>&1 &
	echo $! >"test_output/$name.pid"
}

# start_idle_step name command ...: like start_step, for work that only takes the processor time that
# other steps leave.  "nice" is not enough: Linux first shares the time equally among sessions
# (autogroups), and each process of PostgreSQL is a session.  So the step gets a session of low priority.
start_idle_step() {
	# shellcheck disable=SC2016
	start_step "$1" setsid --wait sh -c '
		[ ! -w /proc/self/autogroup ] || echo 19 >/proc/self/autogroup
		exec nice -n 19 "$@"' sh "${@:2}"
}

# finish_step name: wait for the step and print its output, without a line that looks like the total
finish_step() {
	wait "$(cat "test_output/$1.pid")" || touch "test_output/$1.failed"
	rm "test_output/$1.pid"
	if [ -n "${record:-}" ] && [ ! -f "test_output/$1.failed" ] && [ -f "test_output/$1/result" ] &&
		[ ! -f "$record/$1.result" ] && [ -z "$(find "test_output/$1" -name without-data)" ]; then
		step_seconds "$1" >"$record/$1.seconds"
		cp "test_output/$1/result" "$record/$1.result"
	fi
	echo "== $1"
	grep -vE '^[0-9]+ passed, [0-9]+ failed' "test_output/$1.out"
}

step() {
	start_step "$@"
	finish_step "$1"
}

# Print how long a step took, up to its last output
step_seconds() {
	echo $(($(stat -c %Y "test_output/$1.out") - $(cat "test_output/$1.began")))
}

# Print the time of each step, and the slowest test files
report_times() {
	local name

	echo '== seconds by step (some run side by side)'
	for name in "${steps[@]}"; do
		printf '%6d %s\n' "$(step_seconds "$name")" "$name"
	done
	echo '== seconds of the ten slowest files'
	find test_output -name times -exec cat {} + | sort -rn | head -n 10 |
		awk '{ $1 = sprintf("%6d", $1); print }'
}

# Print the total as the last line.  A step that failed without counting a failure counts as one.
report_steps() {
	local name p f s passed=0 failed=0 skipped=0

	report_times
	if [ -n "$(find test_output -name without-data)" ]; then
		echo '== public data'
		cat test/data-sources
		find test_output -name without-data -exec cat {} + | sort -u
	fi
	echo "== all steps: $(((SECONDS - began + 30) / 60)) minutes"
	for name in "${steps[@]}"; do
		p=0 f=0 s=0
		[ ! -f "test_output/$name/result" ] || read -r p _ f _ s _ <"test_output/$name/result"
		[ ! -f "test_output/$name/failures" ] || cat "test_output/$name/failures"
		if [ -f "test_output/$name.failed" ] && [ "$f" -eq 0 ]; then
			echo "failed: step $name"
			f=1
		fi
		passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + ${s:-0}))
	done
	if [ "$skipped" -eq 0 ]; then
		echo "$passed passed, $failed failed"
	else
		echo "$passed passed, $failed failed, $skipped skipped"
	fi
	[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
}
