commands_setup() { :; }
commands_jobs() { :; }
