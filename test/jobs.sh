# shellcheck shell=bash disable=SC2154
#
# jobs.sh
#	  Runs test commands side by side and adds up their results; test/run sources it.
#
# A job is one command of a suite, such as a TAP file or a shard of the regression tests.  It runs as
# the ordinary user in the copy of the tree ("become" and "work" of test/run), with a log of its own.
#
# If PASSED names a file, each job that passes is recorded there at once, and a job that is already
# there is counted without running again.

# The jobs that have not started yet, by their numbers
queue=() queue_alone=()
# By the number of a job
job_suite=() job_name=() job_limit=() job_command=() job_root=() job_began=()
# By process id: the number of a job that is running
declare -A running=()
# By suite
declare -A jobs_left=() suite_began=() suite_passed=() suite_failed=() suite_skipped=()

total_passed=0 total_failed=0 total_skipped=0

# add_job [--alone] [--root] suite name limit command ...: queue a job, with a time limit in seconds.
# With --alone it runs after the others, and with no other job beside it.  With --root it runs as root.
add_job() {
	local n=${#job_suite[@]}

	if [ "$1" = --alone ]; then
		queue_alone+=("$n")
		shift
	else
		queue+=("$n")
	fi
	job_root[n]=
	[ "$1" != --root ] || { job_root[n]=yes; shift; }
	job_suite[n]=$1 job_name[n]=$2 job_limit[n]=${TIME_LIMIT:-$3}
	jobs_left[$1]=$((${jobs_left[$1]:-0} + 1))
	shift 3
	job_command[n]=${*@Q}
}

# Run the queued jobs, in their order.  Tests spend about half of their time waiting for servers and
# time-outs, so there are two jobs for each core.
run_jobs() {
	run_at_most $((2 * JOBS)) "${queue[@]}"
	run_at_most 1 "${queue_alone[@]}"
	queue=() queue_alone=()
}

run_at_most() {
	local most=$1 n

	shift
	for n; do
		[ ${#running[@]} -lt "$most" ] || finish_next_job
		start_job "$n"
	done
	while [ ${#running[@]} -gt 0 ]; do
		finish_next_job
	done
}

job_log() {
	echo "$work/log/${job_suite[$1]}/${job_name[$1]//\//-}.log"
}

start_job() {
	local n=$1 suite=${job_suite[$1]} recorded as=("${become[@]}")

	job_began[n]=$SECONDS
	: "${suite_began[$suite]:=$SECONDS}"
	if [ -f "${PASSED:-}" ] && recorded=$(grep -m 1 -F " $suite ${job_name[n]} " "$PASSED"); then
		add_result "$suite" "${recorded%% *}" 0 0
		return
	fi
	mkdir -p "$work/log/$suite"
	[ -z "${job_root[n]}" ] || as=()
	[ -z "${job_root[n]}" ] || [ "$(id -u)" -eq 0 ] || as=(sudo)
	timeout -k 10 "${job_limit[n]}" env -C "$work" "${as[@]}" bash -c "exec ${job_command[n]}" \
		>"$(job_log "$n")" 2>&1 </dev/null &
	running[$!]=$n
}

# Wait for any job to end.  One that fails without having counted a failure (it could not run, or it
# hung) counts as one, and so does one that tested nothing.
finish_next_job() {
	local pid status n suite name log passed failed skipped excused

	wait -n -p pid "${!running[@]}"
	status=$?
	# "wait -n" overlooks processes that the shell has already reaped
	if [ -z "${pid:-}" ]; then
		for pid in "${!running[@]}"; do break; done
		wait "$pid"
		status=$?
	fi
	n=${running[$pid]}
	unset 'running[$pid]'
	suite=${job_suite[n]} name=${job_name[n]} log=$(job_log "$n")

	read -r passed failed skipped excused < <(count "$log")
	[[ $suite != build-* ]] || passed=$((status == 0))
	if [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; then
		failed=1
		[ "$status" -ne 124 ] || echo "$name: no end after ${job_limit[n]} s" >>"$log"
	elif [ $((passed + failed + skipped + excused)) -eq 0 ]; then
		failed=1
		echo "$name: ran no test" >>"$log"
	fi

	echo "$((SECONDS - job_began[n])) $suite $name" >>"$work/log/times"
	[ "$excused" -eq 0 ] || echo "$name" >>"$work/log/without-data"
	if [ "$failed" -gt 0 ]; then
		show_failure "$suite" "$name" "$log"
		name_failures "$suite" "$name" "$log" >>"$work/log/failures"
	elif [ "$skipped" -gt 0 ]; then
		[ -z "${STRICT:-}" ] || echo "skipped: $suite: $name" >>"$work/log/failures"
	elif [ -n "${PASSED:-}" ] && [ "$excused" -eq 0 ] && [[ $suite != build-* ]]; then
		# later jobs need what a build makes, so builds are always repeated
		echo "$passed $suite $name $((SECONDS - job_began[n]))" >>"$PASSED"
	fi
	add_result "$suite" "$passed" "$failed" "$skipped"
}

# add_result suite passed failed skipped: count a job, and print the suite's line after its last one
add_result() {
	local suite=$1

	suite_passed[$suite]=$((${suite_passed[$suite]:-0} + $2))
	suite_failed[$suite]=$((${suite_failed[$suite]:-0} + $3))
	suite_skipped[$suite]=$((${suite_skipped[$suite]:-0} + $4))
	total_passed=$((total_passed + $2)) total_failed=$((total_failed + $3)) total_skipped=$((total_skipped + $4))
	jobs_left[$suite]=$((${jobs_left[$suite]:-1} - 1))
	[ "${jobs_left[$suite]}" -gt 0 ] ||
		printf '%-14s %5d passed %5d failed %5d skipped %7d s\n' "$suite" "${suite_passed[$suite]}" \
			"${suite_failed[$suite]}" "${suite_skipped[$suite]}" $((SECONDS - ${suite_began[$suite]}))
}

stop_jobs() {
	[ ${#running[@]} -eq 0 ] || { kill "${!running[@]}" 2>/dev/null; wait "${!running[@]}"; }
}

# count log: print "passed failed skipped excused" for the output of pg_regress (15, and TAP from 16
# on), prove --verbose, cmocka or libFuzzer, and for plain lines "N passed, N failed".  A test is
# excused if it lacks the public data where none is expected.
count() {
	awk -v data_expected="$data_expected" '
		/skipped: the public data/ && !data_expected { excused++; next }
		/^(test|    ) .*\.\.\. *ok / || /^(test|    ) .*\.\.\. *ok$/ { passed++ }
		/^(test|    ) .*\.\.\. *(FAILED|failed)/ { failed++ }
		/^ok [0-9]+.*# (SKIP|skip)/ { skipped++; next }
		/^not ok [0-9]+.*# TODO/ { next }
		/^ok +[0-9]+ / || /^ok +[0-9]+$/ { passed++ }
		/^not ok +[0-9]+/ { failed++ }
		/^\[  PASSED  \] [0-9]+ test/ { passed += $4 }
		/^\[  FAILED  \] [0-9]+ test/ { failed += $4 }
		/^\[  SKIPPED \] [0-9]+ test/ { skipped += $4 }
		/^stat::number_of_executed_units: [1-9]/ { passed++ }
		/^[0-9]+ passed, [0-9]+ failed/ { passed += $1; failed += $3 }
		/\.\. skipped: / { skipped++ }
		END { print passed + 0, failed + 0, skipped + 0, excused + 0 }
	' "$1"
}

# The log that PostgreSQL's Perl modules write for a TAP file
tap_log() {
	echo "$TESTLOGDIR/regress_log_$(basename "$1" .pl)"
}

# name_failures suite name log: a line for each of a job's first failures, to be repeated at the very end
name_failures() {
	awk -v suite="$1" -v job="$2" -v own_log="$(tap_log "$2")" '
		function say(what) {
			if (++said <= 10)
				print "failed: " suite ": " substr(what, 1, 200)
		}
		# why a test has died stands in its own log
		function last_words(    line, words) {
			while ((getline line <own_log) > 0)
				if (line ~ /^waited in vain| at [^ ]* line [0-9]+\.$/)
					words = line
			return words
		}
		/^# +Failed test / { name = $0; sub(/^# +Failed test /, "", name); next }
		/^# +at .* line [0-9]+\.$/ && name { say($3 " " $5 " " name); name = "" }
		/^test\/.*\.pl +\(Wstat/ && !/Failed: [1-9]/ { say($1 " died: " last_words()) }
		/^(test|    ) .*(FAILED|failed)/ && !/ \.\.\. ok / { say($0) }
		job !~ /\.pl$/ && /^not ok / { say($0) }
		suite == "provider" && /^# .*(error|ERROR|still not|never happened)/ { say($0) }
		/^\[  FAILED  \] [a-z]/ || /: not so: / { say($0) }
		END { if (!said) say(job) }
	' "$3"
}

# show_failure suite name log
show_failure() {
	local file

	echo "---- $1: $2"
	case $1:$2 in
		*.pl)
			awk '/^# +Failed test/ { left = 25 } /^#/ && left-- > 0' "$3" | head -n 100
			sed -n '/^Test Summary Report/,$p' "$3"
			# a test that has died says why in its own log
			! grep -q 'No plan found' "$3" || tail -n 20 "$(tap_log "$2")"
			grep -sE 'terminated by signal (4|6|7|8|11)|PANIC|TRAP' "$TESTLOGDIR/$(basename "$2" .pl)"_*.log | tail -n 10
			;;
		provider:*)
			grep -E -A 6 '^not ok|^# exit code|^(==[0-9]+==ERROR|WARNING: Thread)' "$3" | head -n 80
			tail -n 5 "$3"
			;;
		regress:* | isolation:*)
			grep -vE '^ok |\.\.\. ok ' "$3" | tail -n 20
			grep -s TRAP "$work/$1/$2/log/postmaster.log" | head -n 10
			for file in "$work/$1/$2"/{.,output_iso}/regression.diffs; do
				[ ! -f "$file" ] || head -n 120 "$file"
			done
			;;
		*) tail -n 40 "$3" ;;
	esac
	echo "----"
}
