/* While this cluster key exists, an account starts a program on another node only as a step of one of its jobs. Each
 * process server reads its node's copy. */
#pragma once

#define CONFINEMENT_KEY ".shoal/confine-accounts"
