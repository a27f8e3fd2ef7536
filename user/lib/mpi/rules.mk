# What the agent of a step shares with step-rank and with the PMIx server. Its users compile it in.
MPI_SOURCES := $(wildcard user/lib/mpi/*.c)
MPI_INCLUDE := -Iuser/lib/mpi/include
