import { MemberlistError } from './errors.ts'

/** Refuses the arguments after the first `count`. @throws {MemberlistError} `ERR_ARGUMENT` */
export function refuseExtraArgument(
  call: string,
  given: IArguments,
  count: number,
  hint: string,
): void {
  if (given[count] !== undefined)
    throw new MemberlistError('ERR_ARGUMENT', `${call} has no argument ${count + 1}; ${hint}`)
}
