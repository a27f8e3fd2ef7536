#!/bin/bash
#SBATCH --job-name=squares
#SBATCH --array=1-6%3
#SBATCH --time=00:30:00
#SBATCH --mem=50M
#SBATCH --output=square-%a.out
echo "$SLURMD_NODENAME" >> "element.$SLURM_ARRAY_TASK_ID"
echo "square of $SLURM_ARRAY_TASK_ID"
until [[ -e array.go ]]; do sleep 2; done
srun echo $((SLURM_ARRAY_TASK_ID ** 2))
