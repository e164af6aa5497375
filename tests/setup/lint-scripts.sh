#!/bin/bash
# Runs shellcheck and ruff on the shell and Python scripts that .ci/older-scripts.txt does not list, and mypy on those
# of the Python scripts that are outside tests/. Needs root only to install a missing Debian package.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

ruff_version=0.17.8
older_list=.ci/older-scripts.txt

# Prints the files that .gitignore does not exclude, separated by NUL. To an empty repository every file is untracked,
# so the result is the same in a clone and in a source archive. The source packages add vendor/ and debian/.
list_files() {
    git init --quiet --bare "$work/git"
    git --git-dir="$work/git" --work-tree=. ls-files -z --others --exclude-standard \
        --exclude="/${target#"$repository"/}" --exclude=/vendor --exclude=/debian
}

install_ruff() {
    /usr/bin/python3 -m venv .
    bin/pip install --quiet --only-binary :all: "ruff==$ruff_version"
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tests/setup/install-packages.sh git shellcheck mypy python3-venv
provide "ruff-$ruff_version" install_ruff

declare -A is_older
while read -r file; do
    [[ $file != '#'* ]] || continue
    [ -f "$file" ] || fail "$older_list lists $file, which does not exist; rename or remove that line"
    is_older[$file]=1
done < "$older_list"

shell_shebang='^#!.*[/ ](ba|da|k)?sh( |$)'
python_shebang='^#!.*[/ ]python[0-9.]*( |$)'
shell_scripts=() python_scripts=()
list_files > "$work/files"
while IFS= read -r -d '' file; do
    # A symbolic link would expose an older script under a new name.
    [[ -f $file && ! -L $file && -z ${is_older[$file]:-} ]] || continue
    # `read` fails if the file has no newline.
    LC_ALL=C read -r -n 200 first_line < "$file" || true
    if [[ $file = *.py || $first_line =~ $python_shebang ]]; then
        python_scripts+=("$file")
    elif [[ $file = *.sh || $file = *.bash || $first_line =~ $shell_shebang ]]; then
        shell_scripts+=("$file")
    fi
done < "$work/files"
echo "Checking ${#shell_scripts[@]} shell and ${#python_scripts[@]} Python scripts"

status=0
# With these options, shellcheck and mypy read the definitions in a sourced or imported file, but report nothing in it.
shellcheck --external-sources --source-path=SCRIPTDIR -- "${shell_scripts[@]}" || status=1
# Without arguments, ruff would check every file.
if [ ${#python_scripts[@]} -gt 0 ]; then
    "$downloads/ruff-$ruff_version/bin/ruff" check --quiet --no-cache -- "${python_scripts[@]}" || status=1
fi
# One run for each file, because mypy rejects two scripts with the same name. `--strict` would reject every call of a
# function in an older script.
for file in "${python_scripts[@]}"; do
    [[ $file != tests/* ]] || continue
    /usr/bin/mypy --disallow-untyped-defs --disallow-any-generics --follow-imports=silent --ignore-missing-imports \
        --no-error-summary --cache-dir="$work/mypy" -- "$file" || status=1
done
[ "$status" -eq 0 ]
