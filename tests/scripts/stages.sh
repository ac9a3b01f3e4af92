# Runs the stages of test.sh and reports on them. Sourced, not executed.

names=()
seconds=()
verdicts=()
# The stages to run; empty for all.
selected=()
logs="$(mktemp -d)"
# The output of failed stages and the logs of failed tests stay here. Runs may share a target directory.
kept="$target/test-logs/$(date +%Y%m%d-%H%M%S)-$$"
trap 'rm -rf "$logs"' EXIT

# Runs one stage and records its output, duration and result. A failed stage does not stop the later ones.
stage() {
    local name="$1" start=$SECONDS verdict=ok
    shift
    is_selected "$name" || return 0
    printf '\n=== %s: %s\n' "$name" "$*"
    local -x LINKSTEAD_TEST_LOGS="$kept/$name"
    # Not a pipeline, which would wait for any process that a failed stage left running.
    "$@" > >(tee "$logs/$name") 2>&1 || verdict=FAILED
    names+=("$name")
    seconds+=($((SECONDS - start)))
    verdicts+=("$verdict")
}

# Ends the run with its report if a stage has failed so far.
stop_if_failed() {
    [[ " ${verdicts[*]} " == *" FAILED "* ]] || return 0
    printf '\nThe static checks failed, so nothing else was built or tested.\n'
    report || exit 1
}

# Starts a command beside the next stages. The stage of the same name collects its output and result with `finish`.
start() {
    is_selected "$1" || return 0
    "${@:2}" > "$logs/started" 2>&1 &
    started=$!
}

finish() {
    local status=0
    wait "$started" || status=$?
    cat "$logs/started"
    return $status
}

is_selected() {
    [[ ${#selected[@]} -eq 0 || " ${selected[*]} " == *" $1 "* ]]
}

# Runs a lane, or only the named stages after its stages `tools`, `packages` and `build`.
run_lane() {
    local lane="$1" known name
    shift
    known=$(stage() { printf '%s ' "$1"; } && start() { :; } && "$lane")
    for name in "$@"; do
        if [[ " $known" != *" $name "* ]]; then
            echo "this lane has no stage '$name'; its stages are: $known" >&2
            exit 2
        fi
    done
    [[ $# -eq 0 ]] || selected=(tools packages build "$@")
    "$lane"
}

# Prints the table of stages, and fails if any stage failed.
report() {
    local index name passed=0 failed=0
    # Repeats what explains each failure, since CI may keep only the end of the output.
    for index in "${!names[@]}"; do
        name="${names[index]}"
        [[ ${verdicts[index]} != ok || -d $kept/$name ]] || continue
        # Python is missing if its installation failed.
        tests/scripts/report_stage.py "$name" "${verdicts[index]}" "$logs/$name" "$kept/$name" || tail -n 30 "$logs/$name"
    done
    [[ ! -d $kept ]] || rmdir --ignore-fail-on-non-empty "$kept"
    printf '\n'
    [[ ! -s $logs/skipped ]] || cat "$logs/skipped"
    for index in "${!names[@]}"; do
        printf '%-10s %5d s  %s\n' "${names[index]}" "${seconds[index]}" "${verdicts[index]}"
        if [[ ${verdicts[index]} == ok ]]; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
    done
    printf '%-10s %5d s\n' total "$SECONDS"
    echo "$passed passed, $failed failed"
    [[ $failed -eq 0 ]]
}

# Installs the Debian packages, given as PACKAGE:PROGRAM or PACKAGE:/FILE, whose program or file is missing.
install_packages() {
    local missing=() pair
    for pair in "$@"; do
        command -v "${pair#*:}" > /dev/null || [[ $pair == *:/* && -e ${pair#*:} ]] || missing+=("${pair%:*}")
    done
    # Debian ships this part of Python separately, and it has no program to look for.
    python3 -c 'import ensurepip' 2> /dev/null || missing+=(python3-venv)
    [[ ${#missing[@]} -eq 0 ]] && return 0
    if [[ $(id -u) -eq 0 ]] && command -v apt-get > /dev/null; then
        apt-get update -q &&
            DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "${missing[@]}"
    else
        echo "missing Debian packages: ${missing[*]}; install them as root: apt-get install ${missing[*]}" >&2
        return 1
    fi
}
