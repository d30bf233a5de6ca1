fairlead_library(fairlead_backup
  COLD_SOURCES archive.cc aws_config.cc aws_credentials.cc aws_protocol.cc aws_signature.cc checksum.cc cipher.cc
    compress.cc file_store.cc location.cc manifest.cc reason.cc s3_error.cc s3_store.cc selection.cc unpack.cc
  DEPS fairlead_base fairlead_backup_key fairlead_state fairlead_http OpenSSL::Crypto ZLIB::ZLIB Deps::zstd nlohmann_json::nlohmann_json Deps::pugixml)
fairlead_test(backup_test
  SOURCES aws_credentials_test.cc codec_test.cc retention_test.cc s3_store_test.cc store_test.cc write_back_test.cc
  DEPS fairlead_backup)
