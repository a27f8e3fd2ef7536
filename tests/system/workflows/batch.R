# An array of three elements: one succeeds, one fails and one is cancelled.
library(batchtools)
reg <- makeRegistry("registry")
reg$cluster.functions <- makeClusterFunctionsSlurm("slurm-simple")
ids <- batchMap(function(x) switch(x, Sys.info()[["user"]], stop("bad input"), {file.create("asleep"); Sys.sleep(9999)}), 1:3)
ids$chunk <- 1L
submitJobs(ids, list(walltime = 1800, memory = 300, ncpus = 1, chunks.as.arrayjobs = TRUE))
stopifnot(!waitForJobs(1:2))
while (!file.exists("asleep") && nrow(findOnSystem(3))) Sys.sleep(2)
stopifnot(findRunning(3)$job.id == 3, killJobs(3)$killed)
while (nrow(findOnSystem())) Sys.sleep(1)
writeLines(c(loadResult(1), sub(".*: *", "", getErrorMessages()$message), getJobTable(1)$batch.id))
