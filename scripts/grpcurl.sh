# shellcheck shell=bash
# Puts grpcurl on PATH.
conda_tool grpcurl grpcurl 1.9.3
