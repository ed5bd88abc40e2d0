// In place of sharing.js, on a hub whose operator has switched sharing off: nothing would remove erased pictures from the disk any more.

import { eraseDisk } from '../assist/disk.js';

eraseDisk();
