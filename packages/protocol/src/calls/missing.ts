// The members that only other tools have. Each stays undefined and assignable, because a program may
// test for it to tell tsq from another library, or may add it. Only reading it prints the advice.

import type { Advice } from './advice.ts'
import { warnOnceNow } from './warnings.ts'

/** @param problemOf returns the start of the warning for a member's name. */
export function missingMembers(
  lacks: Advice,
  problemOf: (name: string) => string,
): PropertyDescriptorMap {
  const members: PropertyDescriptorMap = {}
  for (const [names, advice] of Object.entries(lacks)) {
    for (const name of names.split(' ')) {
      members[name] = {
        configurable: true,
        get(): undefined {
          warnOnceNow(problemOf(name), `${problemOf(name)}; ${advice}`)
        },
        set(this: object, value: unknown) {
          const plain = { value, writable: true, enumerable: true, configurable: true }
          Object.defineProperty(this, name, plain)
        },
      }
    }
  }
  return members
}

/**
 * Returns a function that gives such members to a plain object, and returns the object. They are not
 * enumerable, so the object still prints and compares as before.
 */
export function lacking(
  subject: string,
  lacks: Advice,
): <T extends object | undefined>(result: T) => T {
  const members = missingMembers(lacks, (name) => `${subject} has no ${name}`)
  return (result) => result && Object.defineProperties(result, members)
}
