// Each job has a temporary folder of its own, which must be empty at its end. What test files share goes here.
import { tmpdir } from "node:os";
import process from "node:process";

export const sharedFolder = (): string => process.env.PROCONSUL_TEST_SHARED ?? tmpdir();
