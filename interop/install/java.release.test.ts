import { buildJava } from '../build.ts'
import { testGuideConsumer } from './guide-consumer.ts'

testGuideConsumer('java', 'Billing.java', async (file) => [...(await buildJava()), file])
