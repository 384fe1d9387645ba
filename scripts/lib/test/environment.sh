# shellcheck shell=bash
# Keeps the developer's own settings away from the tests of scripts/test and scripts/torture.

# unset_own_settings unsets the variables that name a real cluster or account, or that configure brokers and JVMs.
# Maven still gets the options of Java, because they may name a proxy or a CA.
unset_own_settings() {
  export MAVEN_OPTS="${JAVA_TOOL_OPTIONS:-} ${JDK_JAVA_OPTIONS:-} ${MAVEN_OPTS:-} ${_JAVA_OPTIONS:-}"
  unset JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS _JAVA_OPTIONS EXTRA_ARGS GRACCHUS_BOOTSTRAP_SERVER GRACCHUS_COMMAND_CONFIG
  local name
  for name in "${!AWS_@}" "${!KAFKA_@}"; do
    case $name in
    KAFKA_HEAP | KAFKA_LOG_LEVEL | KAFKA_RELEASE | KAFKA_TESTS_*) ;; # options of our scripts and tests
    *) unset "$name" ;;
    esac
  done
}
