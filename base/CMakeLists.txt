fairlead_library(fairlead_base SOURCES bytes.cc check.cc codec.cc crc32c.cc retention.cc status.cc text.cc text_file.cc time.cc units.cc url.cc)
fairlead_test(base_test SOURCES base_test.cc text_file_test.cc text_test.cc time_test.cc url_test.cc DEPS fairlead_base)
