// SPDX-License-Identifier: Apache-2.0
export { HoldfastError, HoldfastStore, SessionLimitError, UnavailableError } from './index.js';
