"""Access to the process and the machine: console output, CPU and memory limits, garbage collection."""
