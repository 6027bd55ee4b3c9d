// Reads and writes users' JSON without changing it. Also runs in browsers.

export { compareNumber, isLosslessNumber } from 'lossless-json'
export { indentJson, type TokenKind } from './indent.ts'
export { isJsonObject, parseJson, stringifyJson } from './lossless.ts'
