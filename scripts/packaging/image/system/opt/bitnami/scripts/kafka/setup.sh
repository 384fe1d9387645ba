#!/bin/bash
# Nothing to do: the broker reads and checks the environment variables itself.
