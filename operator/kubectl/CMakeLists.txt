fairlead_library(fairlead_kubectl
  COLD_SOURCES diagnosis.cc hibernate.cc redact.cc report.cc show.cc tar.cc target.cc tasks.cc terminal.cc ui.cc wait.cc
    console_proxy.cc
  DEPS fairlead_crd fairlead_kube fairlead_http Deps::boost ZLIB::ZLIB)
# Designated initializers leave the rest at its default on purpose.
target_compile_options(fairlead_kubectl PRIVATE -Wno-missing-field-initializers)
fairlead_binary(kubectl-fairlead COLD_SOURCES main.cc DEPS fairlead_kubectl build_info CLI11::CLI11)

if(FAIRLEAD_TESTS)
  fairlead_test(kubectl_test SOURCES login_test.cc verbs_test.cc DEPS fairlead_kubectl fairlead_operator_testing OpenSSL::Crypto util)
  add_dependencies(kubectl_test kubectl-fairlead)
endif()
