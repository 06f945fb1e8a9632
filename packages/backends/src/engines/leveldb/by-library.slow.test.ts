import { testByLibrary } from "../../testing/test-by-library.js";

testByLibrary("leveldb");
