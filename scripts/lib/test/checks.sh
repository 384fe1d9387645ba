# shellcheck shell=bash disable=SC2154 # scripts/test sets the variables
# The part "checks" of scripts/test: formatters and linters.

# check NAME COMMAND... runs a linter, and shows its findings at once.
check() {
  local said
  said=$("${@:2}" 2>&1) && return
  echo "$said"
  head -n 20 <<<"$said" | show_failure "$1" "scripts/test checks"
  return 1
}

check_go() { # MODULE FLAG...
  local module=$1 status=0
  shift
  check "go vet" go -C "$module" vet "$@" ./... || status=1
  (cd "$module" && GOMEMLIMIT=3GiB check staticcheck "$staticcheck" "$@" ./...) || status=1
  return "$status"
}

# check_python runs ruff on the files that ruff.toml does not exclude, and mypy on those that are not tests.
check_python() {
  local status=0 linters python programs
  if ! { linters=$("$scripts/fetch" linters) && python=$("$scripts/fetch" half-python); }; then
    not_tested "the linters of Python" "this machine cannot get ruff and mypy"
    return
  fi
  check ruff "$linters/ruff" check --quiet --no-cache . || status=1
  check "ruff format" "$linters/ruff" format --quiet --no-cache --diff . || status=1
  mapfile -t programs < <("$linters/ruff" check --show-files . | grep '\.py$' | grep -vE '/compat-tests/|_test\.py$')
  check mypy "$linters/mypy" --strict --no-error-summary --cache-dir "$cache/mypy" --python-executable "$python" "${programs[@]}" || status=1
  return "$status"
}

# check_testcontainers checks the types of the programs for Python and Node.js that use Testcontainers, and runs oxlint on the latter.
check_testcontainers() {
  local status=0 sources=compat-tests/packages/testdata/testcontainers copy=$work/testcontainers-node linters python node
  if ! { linters=$("$scripts/fetch" linters) && python=$("$scripts/fetch" testcontainers-python) &&
    node=$("$scripts/fetch" testcontainers-node); }; then
    not_tested "the linters on the programs that use Testcontainers" "this machine cannot get their libraries"
    return
  fi
  check mypy "$linters/mypy" --strict --no-error-summary --cache-dir "$cache/mypy-testcontainers" --python-executable "$python" \
    "$sources/python" || status=1
  # TypeScript looks for the libraries beside the source.
  cp -r "$sources/node" "$copy"
  ln -s "$node/node_modules" "$copy"
  local PATH=$node/bin:$node/node_modules/.bin:$PATH
  check tsc tsc --project "$copy" || status=1
  check oxlint oxlint --deny-warnings "$sources/node" || status=1
  return "$status"
}

# check_kafkajs checks the types of the program that uses KafkaJS, and runs oxlint on it.
check_kafkajs() {
  local status=0 sources=compat-tests/programs/testdata/kafkajs copy=$work/kafkajs linters libraries
  if ! { linters=$("$scripts/fetch" testcontainers-node) && libraries=$("$scripts/fetch" kafkajs); }; then
    not_tested "the linters on the program that uses KafkaJS" "this machine cannot get its libraries"
    return
  fi
  cp -r "$sources" "$copy"
  ln -s "$libraries/node_modules" "$copy"
  local PATH=$linters/bin:$linters/node_modules/.bin:$PATH
  check tsc tsc --project "$copy" || status=1
  check oxlint oxlint --deny-warnings "$sources" || status=1
  return "$status"
}

# shell_scripts lists the files that end in .sh, or whose first line says that they are for sh or bash.
shell_scripts() {
  local file first
  find scripts charts .ci .github -type f -print0 | sort -z | while IFS= read -rd '' file; do
    read -r first <"$file"
    if [[ $file == *.sh || $first == "# shellcheck shell="* || $first =~ ^#!.*[/\ ](ba)?sh($|\ ) ]]; then printf '%s\0' "$file"; fi
  done
}

check_go_modules() { # SQLITE_HEADER
  local status=0 staticcheck
  staticcheck=$(go_tool tools honnef.co/go/tools/cmd/staticcheck "$work") || status=1
  check_go . -tags alone || status=1
  GOFLAGS=$compat_flags check_go compat-tests || status=1
  if [ -n "$1" ]; then # with the system's library, the checks need not compile SQLite
    check_go examples/half/go -tags libsqlite3 || status=1
  else
    not_tested "the linters on examples/half/go" "this machine cannot get SQLite" || status=1
  fi
  return "$status"
}

check_format() {
  local unformatted
  unformatted=$(gofmt -l .)
  [ -n "$unformatted" ] || return 0
  printf 'not as gofmt has it:\n%s\n' "$unformatted"
  return 1
}

check_templates() {
  local templ
  templ=$(go_tool tools github.com/a-h/templ/cmd/templ "$work") && "$templ" generate -check -path console -log-level warn && return
  echo "the Go code of the console's templates is outdated: run go generate ./console"
  return 1
}

check_files() {
  local status=0 actionlint
  check gofmt check_format || status=1
  check_python || status=1
  check_testcontainers || status=1
  check_kafkajs || status=1
  check templ check_templates || status=1
  if (need_command shellcheck shellcheck); then
    shell_scripts | check shellcheck xargs -0 shellcheck -x || status=1
  else
    not_tested "the linter of the scripts" "this machine cannot get shellcheck" || status=1
  fi
  actionlint=$(go_tool tools/actionlint github.com/rhysd/actionlint/cmd/actionlint "$work") &&
    check actionlint "$actionlint" .github/workflows/*.yml || status=1
  return "$status"
}

# The linters of single files use one core, so they run beside those of Go's modules.
checks() {
  local status=0 files sqlite
  sqlite=$("$scripts/fetch" sqlite) # first, because two installations would compete for the locks of apt
  check_files &
  files=$!
  check_go_modules "$sqlite" || status=1
  wait_for "$files" && return "$status"
}
