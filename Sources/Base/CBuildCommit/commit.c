// SPDX-License-Identifier: Apache-2.0
#include "commit.h"

const char *holdfast_build_commit(void) { return BUILD_COMMIT; }
