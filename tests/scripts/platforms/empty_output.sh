#!/usr/bin/env bash
# Stands in for a C compiler and an archiver in a type check: it creates the files that they would write, empty.
for argument in "$@"; do
    case $argument in
        *.o | *.a | *.lib) file=${argument#-Fo} && touch "${file#-out:}" ;;
    esac
done
