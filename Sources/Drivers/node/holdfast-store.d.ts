// SPDX-License-Identifier: Apache-2.0
import { HoldfastStore } from './index';

/** Returns the store class for the given copy of express-session. */
declare function storeClass(session: { Store: unknown }): typeof HoldfastStore;
export = storeClass;
