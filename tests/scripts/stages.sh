# Runs the stages of the function `${lane}_lane` and reports on them. Sourced, not executed.

# The stages that have begun. Each leaves its verdict and times in $logs/NAME.row.
names=()
# The stages to run; empty for all.
selected=()
# The other stages need these, so they always run, and their failure ends the lane.
preparations=(tools packages programs build)
# In a lane that resumes: the state of the sources, and the directory with that state for each passed stage.
sources=
passed=
logs="$(mktemp -d)"
# The output of failed stages and the logs of failed tests stay here. Runs may share a target directory.
kept="$target/test-logs/$(date +%Y%m%d-%H%M%S)-$$"
trap 'rm -rf "$logs"' EXIT
# After a program such as nextest has handled Ctrl-C, bash would start the next stage.
trap 'exit 130' INT

# Runs one stage. Unless it is a preparation, its failure does not stop the later ones.
stage() {
    is_selected "$1" || return 0
    names+=("$1")
    if has_passed "$1"; then
        echo "earlier 0 0" > "$logs/$1.row"
        return
    fi

    measure "$@"
    ! is_preparation "$1" || stop_if_failed
}

# Starts a stage beside the next ones. `finish` waits for it and prints its output.
start() {
    is_selected "$1" || return 0
    names+=("$1")
    measure "$@" > "$logs/started" 2>&1 &
    started=$!
}

finish() {
    [[ -n ${started:-} ]] || return 0
    wait "$started"
    cat "$logs/started"
    started=
}

# In a subshell, `times` counts only the processes of this stage.
measure() (
    local stage_name="$1" began=$SECONDS verdict=ok cpu
    printf '\n=== %s: %s\n' "$stage_name" "${*:2}"
    export LINKSTEAD_TEST_LOGS="$kept/$stage_name"
    [[ -z $passed ]] || rm -f "$passed/$stage_name"

    # Not a pipeline, which would wait for any process that a failed stage left running.
    ("${@:2}") > >(tee "$logs/$stage_name.out") 2>&1 || verdict=FAILED

    times > "$logs/$stage_name.times"
    cpu=$(awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { printf "%.0f", sum }' "$logs/$stage_name.times")
    echo "$verdict $((SECONDS - began)) $cpu" > "$logs/$stage_name.row"

    # A stage may have tested other sources if they were edited meanwhile, or if it ran without the earlier stages.
    # One that has left something out runs again, so that the next report says so too.
    if [[ -n $passed && ${#selected[@]} -eq 0 && $verdict == ok && $(state_of_sources) == "$sources" ]] &&
        ! grep -qs "^SKIPPED $stage_name:" "$logs/skipped"; then
        echo "$sources" > "$passed/$stage_name"
    fi
)

# Ends the run with its report if a stage has failed so far.
stop_if_failed() {
    grep -qs ^FAILED "$logs"/*.row || return 0
    printf '\nThe lane stops here, because its other stages need one that failed.\n'
    report || exit 1
}

is_preparation() {
    [[ " ${preparations[*]} " == *" $1 "* ]]
}

is_selected() {
    [[ ${#selected[@]} -eq 0 || " ${selected[*]} " == *" $1 "* ]] || is_preparation "$1"
}

# Makes the lane skip the stages that have passed with the same sources, unless the command names them.
resume() {
    git rev-parse HEAD > /dev/null 2>&1 || return 0
    sources=$(state_of_sources)
    passed="$target/passed/$lane"
    mkdir -p "$passed"
}

# Prints a hash of the commit, the uncommitted changes, the compiler, and the user and variables that can shorten a stage.
state_of_sources() {
    {
        git rev-parse HEAD
        git diff --no-ext-diff --binary HEAD
        git ls-files -z --others --exclude-standard | xargs -0 cksum /dev/null || true
        rustc --version
        id -u
        env | sed -n '/^LINKSTEAD_TEST_LOGS=/d; /^LINKSTEAD_/p; /^TUTORIAL_CARGO=/p' | sort
    } | git hash-object --stdin
}

has_passed() {
    [[ -n $passed && ${#selected[@]} -eq 0 ]] && ! is_preparation "$1" && grep -qsx "$sources" "$passed/$1"
}

# Prints the names of the stages of these lanes.
stages_of() (
    stage() { printf '%s ' "$1"; }
    start() { stage "$1"; }
    for lane in "$@"; do "${lane}_lane"; done
)

# require_stages KNOWN NAME...
require_stages() {
    local name
    for name in "${@:2}"; do
        if [[ " $1" != *" $name "* ]]; then
            echo "the lane $lane has no stage '$name'; its stages are: $1" >&2
            exit 2
        fi
    done
}

# Runs the lane, or only its preparations and the named stages.
run_lane() {
    require_stages "$(stages_of "$lane")" "$@"
    selected=("$@")
    "${lane}_lane"
}

# run_lanes LANES STAGE...: runs each lane that has one of the stages, until a lane fails.
run_lanes() {
    local each name wanted
    require_stages "$(stages_of $1)" "${@:2}"
    for each in $1; do
        wanted=
        for name in "${@:2}"; do [[ " $(stages_of "$each")" != *" $name "* ]] || wanted+=" $name"; done
        [[ $# -gt 1 && -z $wanted ]] || ./test.sh "$each" $wanted || return
    done
}

# Prints the table of stages, and fails if any stage failed.
report() {
    local name verdict wall cpu cpu_total=0 failed=0
    # Repeats what explains each failure, since CI may keep only the end of the output.
    for name in "${names[@]}"; do
        read -r verdict wall cpu < "$logs/$name.row"
        [[ $verdict == FAILED || -d $kept/$name ]] || continue
        # Python is missing if its installation failed.
        tests/scripts/report_stage.py "$name" "$verdict" "$logs/$name.out" "$kept/$name" || tail -n 30 "$logs/$name.out"
    done
    [[ ! -d $kept ]] || rmdir --ignore-fail-on-non-empty "$kept"

    printf '\n'
    [[ ! -s $logs/skipped ]] || cat "$logs/skipped"
    printf '%-10s %7s %7s\n' "$lane" wall CPU
    for name in "${names[@]}"; do
        read -r verdict wall cpu < "$logs/$name.row"
        printf '%-10s %5d s %5d s  %s\n' "$name" "$wall" "$cpu" "${verdict/earlier/passed earlier}"
        cpu_total=$((cpu_total + cpu))
        [[ $verdict != FAILED ]] || failed=$((failed + 1))
    done
    printf '%-10s %5d s %5d s\n' total "$SECONDS" "$cpu_total"
    echo "$((${#names[@]} - failed)) passed, $failed failed"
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
    elif ! command -v apt-get > /dev/null; then
        echo "failed to find ${missing[*]}; install what this system has for these Debian packages" >&2
        return 1
    else
        echo "missing Debian packages: ${missing[*]}; install them as root: apt-get install ${missing[*]}" >&2
        return 1
    fi
}
