import { testKit } from "../../testing/test-kit.js";

testKit("sqlite");
