// SPDX-License-Identifier: Apache-2.0
export {
  HoldfastError, HoldfastStore, RememberMeError, SessionBusyError, SessionLimitError, UnavailableError,
} from './index.js';
