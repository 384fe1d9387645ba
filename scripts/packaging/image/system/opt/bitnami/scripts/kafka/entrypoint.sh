#!/bin/bash
# The entry point of Bitnami's image, which commands in compose files name.
exec "${@:-/run.sh}"
