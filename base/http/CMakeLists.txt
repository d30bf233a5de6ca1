find_package(CURL REQUIRED)  # Only the headers are needed, because curl.cc loads the library at run time.
fairlead_library(fairlead_http COLD_SOURCES client.cc curl.cc proxy.cc DEPS fairlead_base ${CMAKE_DL_LIBS})
