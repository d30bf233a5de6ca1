fairlead_library(fairlead_crd COLD_SOURCES advice.cc fields.cc quantity.cc tasks.cc types.cc DEPS fairlead_base nlohmann_json::nlohmann_json)
fairlead_test(crd_test SOURCES types_test.cc DEPS fairlead_crd)
