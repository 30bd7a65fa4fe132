# shellcheck shell=bash
# Reads examples from the manual, so that the tests run them as it prints them. Source it after lib.sh.

# block_with PAGE LANGUAGE TEXT: prints the code blocks of a page that have this language and contain TEXT.
block_with() {
  local block
  block=$(awk -v fence="\`\`\`$2" -v text="$3" '
    /^ *```/ { if (kind == fence && index(block, text)) printf "%s", block; kind = $1; block = ""; next }
    { block = block $0 "\n" }' "$1")

  [ -n "$block" ] || fail "$1 has no $2 block with $3"
  echo "$block"
}
