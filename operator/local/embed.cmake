# Writes embedded.cc, which defines what embedded.h declares, from the files `crds` and `resolver`.

function(literal_of file result)
  file(READ ${file} bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  set(${result} "\"${bytes}\"" PARENT_SCOPE)
endfunction()

foreach(crd ${crds})
  literal_of(${crd} document)
  string(APPEND documents "${document} \"\\n---\\n\"\n")
endforeach()
literal_of(${resolver} library)

file(WRITE embedded.cc "#include \"operator/local/embedded.h\"
using namespace std::string_view_literals;
const std::string_view fairlead::local::kCrdsYaml = ${documents};
const std::string_view fairlead::local::kPodResolverLibrary = ${library}sv;
")
