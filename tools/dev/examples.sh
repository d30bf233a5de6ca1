examples_setup() { :; }
examples_jobs() { :; }
