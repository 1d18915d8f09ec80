# shellcheck shell=bash
# Checks that a JDK and Maven are installed, and keeps Maven's repository in the Orbit cache.
PATH="${JAVA_HOME:+$JAVA_HOME/bin:}$PATH"
if ! command -v mvn >/dev/null || ! command -v javac >/dev/null; then
  echo "The Java SDK needs JDK 17 or later and Maven. On Debian: apt-get install default-jdk-headless maven" >&2
  exit 1
fi
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -Dmaven.repo.local=$ORBIT_CACHE/maven ${MAVEN_OPTS:-}"
