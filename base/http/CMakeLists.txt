# curl.cc is a separate object, because static programs replace it.
fairlead_library(fairlead_http COLD_SOURCES client.cc proxy.cc COLD_SOURCES curl.cc DEPS fairlead_base Deps::curl ${CMAKE_DL_LIBS})
