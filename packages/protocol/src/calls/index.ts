// `@tsq/protocol/calls`: what the libraries share to check how a program calls them. A program in
// plain JavaScript has no compiler to tell it of an argument that a function would ignore.

export { type Advice, adviceOn, unknownOption } from './advice.ts'
export { type Api, API, guard, type Methods } from './guard.ts'
export { ClosedAtOnce } from './closed-at-once.ts'
export { handlerProblem, workLeftIn } from './handlers.ts'
export { jsonText } from './json.ts'
export { lacking } from './missing.ts'
export {
  checkCall,
  type CheckedParameter,
  expecting,
  isOptions,
  optionsOf,
  type Parameter,
  problemsOf,
  type Rule,
  RULES,
  type Signature,
  unboundText,
  warnOfArguments,
} from './signature.ts'
export {
  plainMs,
  plainTime,
  type PlainTimes,
  type TemporalDuration,
  type TemporalInstant,
  withPlainTimes,
} from './temporal.ts'
export { forgetWarnings, kindOf, warnOnce } from './warnings.ts'
