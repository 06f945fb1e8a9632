import { testKit } from "../../testing/test-kit.ts";

testKit("sqlite");
