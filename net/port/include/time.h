/* lwIP's SNTP client includes this, and needs nothing of it. */
#pragma once
