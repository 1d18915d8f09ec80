# shellcheck shell=bash
# Checks the versions of the JDK and Maven, and keeps Maven's repository in the Orbit cache.
PATH="${JAVA_HOME:+$JAVA_HOME/bin:}$PATH"
if ! command -v javac >/dev/null || ! mvn --batch-mode --version 2>/dev/null | awk -F '[ .,-]' '
  /^Apache Maven/ { maven = $3 * 100 + $4 } /^Java version/ { java = $3 } END { exit maven < 310 || java < 25 }'; then
  echo "needs JDK 25 and Maven 3.10, or later: install them, set JAVA_HOME, and put mvn on the PATH" >&2
  exit 1
fi
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -Dmaven.repo.local=$ORBIT_CACHE/maven ${MAVEN_OPTS:-}"
