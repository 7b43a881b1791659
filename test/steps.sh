# shellcheck shell=bash
#
# steps.sh
#	  Runs several test commands and adds up their results; .ci/run and test/long source it.
#
# A command must write "result" and, if something failed, "failures" into the folder that LOGS names,
# as test/run and test/versions do.

steps=()
began=$SECONDS
rm -rf test_output
mkdir -p test_output

# Steps remove their own servers when they are terminated
trap 'trap - EXIT; jobs -p | xargs -r kill 2>/dev/null; wait' EXIT
trap 'exit 130' INT TERM

# start_step name command ...: run the command in the background; its logs go to test_output/NAME
start_step() {
	local name=$1

	shift
	steps+=("$name")
	echo "$EPOCHSECONDS" >"test_output/$name.began"
	LOGS=test_output/$name "$@" >"test_output/$name.out" 2>&1 &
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
	echo "== $1"
	grep -vE '^[0-9]+ passed, [0-9]+ failed' "test_output/$1.out"
}

step() {
	start_step "$@"
	finish_step "$1"
}

# Print how long each step took, up to its last output, and the slowest test files
report_times() {
	local name

	echo '== seconds by step (some run side by side)'
	for name in "${steps[@]}"; do
		printf '%6d %s\n' $(($(stat -c %Y "test_output/$name.out") - $(cat "test_output/$name.began"))) "$name"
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
