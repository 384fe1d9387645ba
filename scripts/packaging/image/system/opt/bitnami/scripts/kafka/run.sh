#!/bin/bash
# Starts the broker. As in Bitnami's image, the arguments are --override name=value.
[ $# -eq 0 ] || export KAFKA_EXTRA_FLAGS="${KAFKA_EXTRA_FLAGS:-} $*"
exec /etc/kafka/docker/run
