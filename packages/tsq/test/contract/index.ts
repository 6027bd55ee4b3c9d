// The scripts and their comparison, for the tests that play them on real processes. Never published.

export type { Answer } from './answers.ts'
export { Application } from './application.ts'
export { Comparison } from './comparison.ts'
export { scriptOf } from './generator.ts'
export { DELAY_MS } from './queue-calls.ts'
export { isDelivery, MAIN_CHANNEL, type Script, type Step } from './script.ts'
export type { Setup, Traits } from './setup.ts'
export { askOracleInChild } from './simulated/child.ts'
