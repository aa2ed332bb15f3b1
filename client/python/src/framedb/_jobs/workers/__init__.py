"""Take a job's objects from the agent, have the executor call the function, and send the outcomes back."""
