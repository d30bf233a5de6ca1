fairlead_library(fairlead_identity SOURCES jwt.cc passwords.cc tokens.cc DEPS fairlead_base nlohmann_json::nlohmann_json OpenSSL::Crypto Deps::crypt)
fairlead_test(identity_test SOURCES tokens_test.cc DEPS fairlead_identity)
fairlead_fuzz(jwt SOURCES jwt_fuzz.cc DEPS fairlead_identity)
