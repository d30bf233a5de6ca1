# ./dev fmt: clang-format over our C++ sources.

cpp_sources() { git -C "$root" ls-files -co --exclude-standard -- '*.h' '*.cc'; }

verb_fmt() {
  (cd "$root" && cpp_sources | xargs -r clang-format -i)
  say "Formatted $(cpp_sources | wc -l) files"
}
