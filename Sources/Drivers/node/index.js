// SPDX-License-Identifier: Apache-2.0
'use strict';
const { HoldfastError, RememberMeError, SessionBusyError, SessionLimitError, UnavailableError } = require('./lib/errors');

const HoldfastStore = require('./lib/store')(require('express-session'));

module.exports = {
  HoldfastError, HoldfastStore, RememberMeError, SessionBusyError, SessionLimitError, UnavailableError,
};
