#include "worker/upper.h"		/* fault: from the lowest layer to the highest */
