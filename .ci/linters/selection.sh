# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Decides which files .ci/lint checks. The functions work on the current directory.

# Prints every file of the tree, including uncommitted ones. A source archive has no Git metadata.
list_files() {
  if [ -e .git ] && command -v git >/dev/null; then
    git -c safe.directory="$PWD" ls-files -z --cached --others --exclude-standard | tr '\0' '\n'
  else
    find . -type d \( -name .git -o -name '.build*' -o -name .swiftpm -o -name __pycache__ \) -prune \
      -o -type f -printf '%P\n'
  fi
}

# Prints a file's language, judged by its extension or else by its shebang; nothing if no linter applies.
language_of() {
  case $1 in
    .github/workflows/*.yml | .github/workflows/*.yaml) echo workflow ;;
    *.py | *.pyi) echo python ;;
    *.sh | *.bash) echo shell ;;
    *.js | *.cjs | *.mjs) echo javascript ;;
    *.ts | *.cts | *.mts) echo typescript ;;
    *.rb | *.ru | *.rake | *.gemspec | Gemfile | */Gemfile | Rakefile | */Rakefile) echo ruby ;;
    *.php) echo php ;;
    *) language_of_shebang "$1" ;;
  esac
}

language_of_shebang() {
  local line pattern='^#!.*[/ ](python|bash|dash|sh|node|ruby|php)[0-9.]*( |$)'
  IFS= read -r -n 200 line <"$1"
  [[ $line =~ $pattern ]] || return 0
  case ${BASH_REMATCH[1]} in
    bash | dash | sh) echo shell ;;
    node) echo javascript ;;
    *) echo "${BASH_REMATCH[1]}" ;;
  esac
}

# Prints the entries of an exemption list as "ORIGINAL PATH<tab>CURRENT PATH".
exemptions() {
  awk -F ' -> ' '!/^(#|$)/ { print $1 "\t" $NF }' "$1"
}

# select_files LIST: prints "LANGUAGE<tab>PATH" for every file that a linter covers and the list does not exempt.
select_files() {
  local files file language
  files=$(list_files) || return
  while IFS= read -r file; do
    [[ -f $file && ! -L $file ]] || continue
    language=$(language_of "$file")
    [ -z "$language" ] || printf '%s\t%s\n' "$language" "$file"
  done < <(LC_ALL=C comm -23 <(LC_ALL=C sort -u <<<"$files") <(exemptions "$1" | cut -f 2 | LC_ALL=C sort -u))
}

# check_exemptions LIST: fails if an entry names no file, because a new file at that path would escape the linters.
# Where Git has the commit that the list names, it also fails if the list has gained an entry.
check_exemptions() {
  local original current baseline originals='' status=0
  baseline=$(sed -n 's/^# Baseline: //p' "$1")
  [ ! -e .git ] || originals=$(git -c safe.directory="$PWD" ls-tree -r --name-only "$baseline" 2>/dev/null)
  while IFS=$'\t' read -r original current; do
    if [ ! -f "$current" ]; then
      echo "FAIL $1: $current does not exist. Write '$original -> NEW PATH' if it moved, or delete the line."
      status=1
    elif [ -n "$originals" ] && ! grep -qxF -- "$original" <<<"$originals"; then
      echo "FAIL $1: $original did not exist at the baseline commit. Delete the line and fix the file's findings."
      status=1
    fi
  done < <(exemptions "$1")
  for original in $(exemptions "$1" | cut -f 1 | sort | uniq -d); do
    echo "FAIL $1: $original is listed twice. Only one file can inherit its exemption."
    status=1
  done
  return $status
}
