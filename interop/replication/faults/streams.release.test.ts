import { testScenarios } from './short-forms.ts'

testScenarios('streams')
