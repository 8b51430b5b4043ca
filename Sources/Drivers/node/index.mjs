// SPDX-License-Identifier: Apache-2.0
export { HoldfastError, HoldfastStore, SessionBusyError, SessionLimitError, UnavailableError } from './index.js';
