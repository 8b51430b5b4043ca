// SPDX-License-Identifier: Apache-2.0
// Type packages from npm are not installed for linting, so imports and the globals of Node.js are untyped.
declare module '*';
declare const Buffer: any;
declare const process: any;
declare const setImmediate: any;
declare const __dirname: string;
declare const __filename: string;
type Buffer = any;
