guide_setup() { :; }
guide_jobs() { :; }
