discovery_setup() { :; }
discovery_jobs() { :; }
