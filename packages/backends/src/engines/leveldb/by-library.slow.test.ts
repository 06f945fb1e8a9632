import { testByLibrary } from "../../testing/test-by-library.ts";

testByLibrary("leveldb");
