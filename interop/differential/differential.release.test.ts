// The scripts that follow those of differential.test.ts.
import { test } from 'node:test'
import { assertAgreement, FIRST_SCRIPTS } from './agreement.ts'

const SCRIPTS = 5_000 - FIRST_SCRIPTS

void test(`${SCRIPTS} more generated scripts show no difference that is not on the list`, (t) =>
  assertAgreement(t, FIRST_SCRIPTS, SCRIPTS))
