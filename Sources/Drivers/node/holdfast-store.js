// SPDX-License-Identifier: Apache-2.0
'use strict';

// `require('./holdfast-store')(session)` returns the store class for that copy of express-session.
module.exports = require('./lib/store');
