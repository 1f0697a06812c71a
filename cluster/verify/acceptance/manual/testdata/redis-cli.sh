#!/bin/bash
# redis-cli formats replies as on a terminal, unless the page redirects them. This is a program and not a function of
# shell.sh, so that foxtail cli finds it too.
if [ /dev/fd/1 -ef /lab/output ]; then
	set -- --no-raw "$@"
fi
PATH=${PATH#/lab/bin:} exec redis-cli "$@"
